// `diseq/testing` and `diseq devnet --temporary`, as an application's tests use them.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { startNetwork } from 'diseq/testing'
import { Client } from '../../../src/client/index.ts'
import { commandFile } from '../../support/command.ts'
import { tempDir, type TestScope } from '../../support/scope.ts'
import { childEnvironment, runProgram, spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** Runs a module in its own process group and with its own temporary directory. */
function aProgram(t: TestScope, source: string) {
  const TMPDIR = tempDir(t)
  const env = { ...childEnvironment, TMPDIR }
  const child = spawn(t, process.execPath, ['--input-type=module', '-e', source], {
    cwd: root,
    env,
    detached: true,
  })
  const left = () => readdirSync(TMPDIR).filter((name) => name.startsWith('diseq-'))
  return { child, left }
}

test("the manual's test passes, and leaves nothing behind", async (t) => {
  const [, source = ''] =
    /```ts.*\n([^`]*)```/.exec(readFileSync(`${root}/docs/guides/testing.md`, 'utf8')) ?? []
  const { child, left } = aProgram(t, source)
  assert.equal(await child.ended, 0, child.out + child.err)
  assert.deepEqual(left(), [])
})

test('a node restarts at its address with its data, and the end of the block removes the network', async () => {
  let seen: { directory: string; pid: number }
  {
    await using network = await startNetwork({ chain: 'shop', config: { poolMaxBytes: 64 * 2 ** 20 } })
    const client = new Client({ nodes: network.nodes, busyTimeoutMs: 0 })
    await client.send([{ data: Uint8Array.of(1) }], { isFinalAwaited: true })
    await network.stopNode(0)
    await assert.rejects(client.status(), { code: 'unreachable' })
    await assert.rejects(network.stopNode(1), /from 0 to 0, got 1/)
    await network.startNode(0)
    const { chainId, finalHeight, genesisHash, pool } = await client.status()
    assert.deepEqual(
      [chainId, finalHeight, genesisHash, pool.maxBytes],
      ['shop', 1, network.trust.genesis.hash, 64 * 2 ** 20],
    )
    seen = { directory: network.directory, pid: network.processIds[0] }
  }
  assert.deepEqual([existsSync(seen.directory), isRunning(seen.pid)], [false, false])
})

test('a wrong option is named', async (t) => {
  await assert.rejects(startNetwork({ nodes: 4 }), /unknown option "nodes"/)
  await assert.rejects(startNetwork({ validators: 0 }), /--validators.* '0' is invalid/)
  await assert.rejects(startNetwork({ config: { http: '127.0.0.1:1' } }), /"http" is not an option/)
  const { code, err } = await runProgram(t, process.execPath, [
    commandFile,
    'devnet',
    '--temporary',
    '--output',
    'x',
  ])
  assert.deepEqual([code, /cannot be used with/.test(err)], [2, true])
})

test('nothing is left if the process group of the test is killed while the network starts', async (t) => {
  const { child, left } = aProgram(
    t,
    "await (await import('diseq/testing')).startNetwork(); setInterval(() => {}, 1e6)",
  )
  await waitFor('the directory exists', () => left().length === 1)
  process.kill(-child.process.pid, 'SIGKILL')
  await waitFor('the directory is gone', () => left().length === 0)
})

test('devnet prints one line when it is ready, and leaves nothing once its caller is killed', async (t) => {
  const args = JSON.stringify([commandFile, 'devnet', '--temporary'])
  const { child, left } = aProgram(
    t,
    `(await import('node:child_process')).spawn(process.execPath, ${args}, { stdio: 'inherit' })`,
  )
  const [line] = await child.waitForOutput(/^.*\n/)
  const { nodes, genesisFile, processIds } = JSON.parse(line)
  await new Client({ nodes }).send([{ data: Uint8Array.of(1) }], { isFinalAwaited: true })
  assert.equal(JSON.parse(readFileSync(genesisFile, 'utf8')).validators.length, 1)
  child.process.kill('SIGKILL')
  await child.ended
  await waitFor('the directory is gone', () => left().length === 0)
  assert.deepEqual([isRunning(processIds[0]), child.out], [false, line])
})
