// The names of peers and signers, with the system's resolver and name servers that fail.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { tempDir } from '../support/scope.ts'
import { runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const program = fileURLToPath(new URL('../support/programs/system-names.ts', import.meta.url))
const isolated = ['--map-root-user', '--mount', '--net']
const canIsolate = spawnSync('unshare', [...isolated, 'ip', 'link', 'set', 'lo', 'up']).status === 0

test('names resolve as the system says, with name servers down too, and lookups do not delay an exit', {
  skip: !canIsolate && 'needs unshare, ip and the right to make namespaces',
}, async (t) => {
  const child = spawn(t, 'unshare', [...isolated, process.execPath, program, tempDir(t)])
  await child.waitForOutput(/done/)
  // The lookups in progress outlast this wait.
  await waitFor('the program has exited', () => !child.isRunning)
  assert.equal(await child.ended, 0)
})

test('a process that may not start children looks names up itself', async (t) => {
  const index = new URL('../../src/node/dns/index.ts', import.meta.url)
  const script = `const { names } = await import('${index}'); console.log(await names.resolve('localhost'))`
  const flags = ['--permission', '--allow-fs-read=*']
  if (process.allowedNodeEnvironmentFlags.has('--allow-net')) flags.push('--allow-net')
  const { out, err } = await runProgram(t, process.execPath, [...flags, '--input-type=module', '-e', script])
  assert.equal(out.trim(), '{}', err)
})

// The limit counts all tasks of a user, and does not bind root.
const unusedId = 50_000 + (process.pid % 10_000)
const asUnusedUser = [
  'setpriv',
  `--reuid=${unusedId}`,
  '--inh-caps=+dac_override',
  '--ambient-caps=+dac_override',
]
const canLimit = spawnSync('prlimit', [...asUnusedUser, 'true']).status === 0

test('names resolve under a limit on tasks, however many of them are left', {
  skip: !canLimit && 'needs root, prlimit and setpriv',
}, async (t) => {
  const module = new URL('../../src/node/dns/lookup-process.ts', import.meta.url)
  const script = `
    const { LookupProcess } = await import('${module}')
    const alive = setInterval(() => {}, 1_000)
    console.log((await new LookupProcess().lookup('localhost')).length > 0)
    clearInterval(alive)`
  const node = [process.execPath, '--input-type=module', '-e', `await fs.promises.stat('/'); ${script}`]
  // Room for a child, for one without its thread pool, and for none.
  for (const [tasks, ownThreads] of [
    [64, 4],
    [64, 42],
    [24, 4],
  ]) {
    const limits = [`--nproc=${tasks}`, '--core=0', 'env', `UV_THREADPOOL_SIZE=${ownThreads}`]
    const { out, err } = await runProgram(t, 'prlimit', [...limits, ...asUnusedUser, ...node])
    assert.equal(out.trim(), 'true', `${ownThreads} threads of ${tasks}: ${err}`)
  }
})
