// Runs pipelines whose reader ends first, as shells do.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { defer } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const command = `"${process.execPath}" "${commandFile}"`
const noFullDisk = existsSync('/dev/full') ? false : 'this system has no /dev/full'

test('every command ends quietly when its reader is gone, except an unfinished send', async (context) => {
  const { addresses, client } = await aLocalNetwork(context, { validators: 1 })
  const messages = ['a', 'b', 'c'].map((text) => ({ data: new TextEncoder().encode(text) }))
  await client.send(messages, { isFinalAwaited: true })
  const node = `--node ${addresses[0]}`
  const ended = async (pipeline: string) => {
    const { out, err } = await runProgram(context, 'sh', ['-c', pipeline])
    assert.equal(err, '', pipeline)
    return out
  }
  // The command prints three lines and then has nothing more to print.
  assert.match(await ended(`${command} follow ${node} --from 1 | head -n 1`), /"a"\n$/)
  assert.match(await ended(`${command} follow ${node} --from 1 --json | head -n 1`), /^\{.*\}\n$/)
  for (const args of [`block 1 ${node}`, `pool --json ${node}`, 'simulate --trace', '--help'])
    await ended(`${command} ${args} | true`)

  const sending = (input: string, args: string) =>
    runProgram(context, 'sh', [
      '-c',
      `{ ${input} | ${command} send ${node} ${args}; echo "exit $?" >&2; } | true`,
    ])
  assert.equal((await sending('true', 'd e f')).err, 'exit 0\n')
  assert.match(
    (await sending('seq 10000000', '-')).err,
    /^diseq: interrupted. \d+ messages? accepted, .*\nexit 1\n$/,
  )
})

test('a command finishes its work after its reader is gone, and reports a failure', async (context) => {
  // The server closes each connection only after the command has had time to notice that its reader is gone.
  const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1')
  defer(context, () => silent.close())
  await once(silent, 'listening')
  const node = `--node http://127.0.0.1:${(silent.address() as AddressInfo).port}`
  silent.on('connection', (socket) => setTimeout(() => socket.destroy(), 2_000))
  const pipeline = `{ ${command} block 1 ${node}; echo "exit $?" >&2; } | true`
  assert.match((await runProgram(context, 'sh', ['-c', pipeline])).err, /^diseq: .*\nexit 1\n$/m)
})

test('a result that cannot be written is a failure', { skip: noFullDisk }, async (context) => {
  const { code, err } = await runProgram(context, 'sh', ['-c', `${command} --version > /dev/full`])
  assert.deepEqual([code, err], [1, 'diseq: standard output: the disk is full; the output is incomplete\n'])
})
