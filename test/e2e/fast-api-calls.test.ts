import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { commandFile } from '../support/command.ts'
import { runProgram } from '../support/spawn.ts'

test('with the workaround, optimized code can pass a new small array to a method of Buffer', async (t) => {
  const program = fileURLToPath(new URL('../support/programs/small-array-calls.mjs', import.meta.url))
  const flags = ['--allow-natives-syntax', '--max-semi-space-size=8']
  const { code, err } = await runProgram(t, process.execPath, [...flags, program])
  assert.deepEqual([code, err], [0, ''])
})

test('the command applies the workaround', async (t) => {
  // The tag is a hash of V8's version and flags.
  const printTag = `data:text/javascript,import v8 from 'node:v8'; process.on('exit', () => console.log(v8.cachedDataVersionTag()))`
  const tagWith = async (...flags: string[]) =>
    (await runProgram(t, process.execPath, [...flags, '--import', printTag, commandFile, '--version'])).out
  const tag = await tagWith()
  assert.match(tag, /\n\d+\n$/)
  assert.equal(tag, await tagWith('--no-turbo-fast-api-calls'))
})
