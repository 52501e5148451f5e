// Tests how a node ends: a node must always stop when it is told to.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { commandFile } from '../../support/command.ts'
import { TestNetwork } from '../../support/processes.ts'
import { defer } from '../../support/scope.ts'
import { spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

test('a node that cannot write its process id ends, and says so', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  mkdirSync(join(node.home, 'node.pid'))
  await assert.rejects(node.start(), /ended at its start: 1/)
  assert.equal(node.ending, 1)
  assert.match(node.logOfLastRun(), /^diseq: .*node\.pid: expected a file, but found a directory$/m)
})

test('a signal ends a node that still starts, in order', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  const serving = node.start().catch(() => undefined)
  await waitFor('it has begun', () => node.log.some((line) => line.startsWith('{')))
  await node.stop()
  await serving
  assert.equal(node.ending, 0)
  assert.ok(!readdirSync(node.home).includes('node.pid'))
})

test('a signal ends a node that waits for its signer, in order', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  const serving = node.start('--signer', join(node.home, 'nobody.sock')).catch(() => undefined)
  await waitFor('it waits', () => node.log.some((line) => line.includes('the signer is unreachable')))
  await node.stop()
  await serving
  assert.equal(node.ending, 0, node.logOfLastRun())
})

test('a node runs and ends in order where nobody reads its output', {
  skip: process.platform === 'linux' ? false : 'the size of a pipe is known on Linux only',
}, async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const { home } = network.node(0)
  // As "diseq start 2>&1 | less" does: the pipe is full from the start, and has a reader who takes nothing.
  const fill = 'head -c 65536 /dev/zero'
  const start = `exec "${process.execPath}" "${commandFile}" start --home "${home}" --log-format json`
  const shell = spawn(t, 'sh', ['-c', `{ ${fill}; ${start}; } 2>&1 | { read -r _ <&3; }`], {
    stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
  })
  const processId = join(home, 'node.pid')
  const id = await waitFor('it runs', () => Number(readFileSync(processId, 'utf8')))
  defer(t, () => existsSync(`/proc/${id}`) && process.kill(id, 'SIGKILL'))
  process.kill(id, 'SIGTERM')
  await waitFor('its process has ended', () => !existsSync(`/proc/${id}`))
  assert.ok(!existsSync(processId))
  shell.process.stdio[3]?.destroy()
  await shell.ended
})
