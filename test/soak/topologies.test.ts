// Runs each supported topology with real processes. This file starts itself again inside new namespaces for each.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freshNamespaces, whatIsMissing } from '../hostile/namespaces.ts'
import { topologies } from '../hostile/topologies.ts'
import { runProgram } from '../support/spawn.ts'

const [inside] = process.argv.slice(2)
const skip = inside === undefined ? (whatIsMissing() ?? false) : false

for (const [name, check] of Object.entries(topologies)) {
  if (inside === name) test(name, check)
  if (inside !== undefined) continue
  test(`topology: ${name}`, { skip }, async (t) => {
    const itself = ['env', '-u', 'NODE_TEST_CONTEXT', process.execPath, import.meta.filename, name]
    const [command = '', ...args] = freshNamespaces(itself)
    const { code, out, err } = await runProgram(t, command, args)
    assert.equal(code, 0, out + err)
    assert.match(out, /\bpass 1\b/)
    for (const line of out.match(/(?<=^measured: ).*$/gm) ?? []) t.diagnostic(line)
  })
}
