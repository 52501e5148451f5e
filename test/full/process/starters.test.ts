// Tests when a network ends with the program that started it.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../support/free-ports.ts'
import { until } from '../../support/local-network.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const main = join(root, 'dist', 'cli', 'main.js')

/** A network of one node, started by these words. Ready when it resolves. */
async function started(context: TestContext, words: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const output = join(mkdtempSync(join(tmpdir(), 'diseq-starters-')), 'net')
  const port = await freePorts(2)
  const [command = '', ...args] = words
  const ports = ['--base-http-port', String(port), '--base-p2p-port', String(port + 1)]
  const child = spawn(command, [...args, '--json', '--output', output, '--validators', '1', ...ports], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, _: words[0], ...env },
  })
  const ended = once(child, 'exit')
  const pidFile = join(output, 'node0', 'node.pid')
  const nodeId = () => (existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) : undefined)
  context.after(async () => {
    const id = nodeId()
    if (id !== undefined && isRunning(id)) process.kill(id, 'SIGKILL')
    child.kill('SIGKILL')
    rmSync(join(output, '..'), { recursive: true, force: true, maxRetries: 20 })
  })
  for await (const line of createInterface({ input: child.stdout })) if (line.includes('"ready"')) break
  // The rest of the output needs a reader: without one the network would end.
  child.stdout.resume()
  // A node writes this file after it has begun to answer.
  await until(() => existsSync(pidFile) || child.exitCode !== null)
  const node = nodeId()
  assert(node !== undefined)
  return { child, ended, node, address: `http://127.0.0.1:${port}` }
}

function isRunning(id: number): boolean {
  try {
    return process.kill(id, 0)
  } catch {
    // No such process.
    return false
  }
}

const codeOf = async (ended: Promise<unknown[]>) => (await ended)[0]

test('a network that npx started ends with it, however that went', { timeout: 120_000 }, async (context) => {
  const { child, node } = await started(context, ['npx', '--no-install', 'diseq', 'devnet'])
  child.kill('SIGKILL')
  await until(async () => !isRunning(node))
})

test('a terminal that hangs up ends a network, and that is no success', {
  timeout: 120_000,
}, async (context) => {
  const { child, ended, node } = await started(context, [process.execPath, main, 'devnet'])
  child.kill('SIGHUP')
  assert.equal(await codeOf(ended), 129)
  assert.equal(isRunning(node), false)
})

const noNohup = spawnSync('nohup', ['--version']).error === undefined ? false : 'nohup is missing'

test('nohup keeps a network running when its terminal hangs up', {
  timeout: 120_000,
  skip: noNohup,
}, async (context) => {
  const words = ['nohup', process.execPath, main, 'devnet']
  const { child, ended, address } = await started(context, words)
  child.kill('SIGHUP')
  // A second signal is handled after the first: once the node has answered, the first one did no harm.
  assert.equal((await fetch(`${address}/health/live`)).status, 200)
  child.kill('SIGTERM')
  assert.equal(await codeOf(ended), 0)
})

test('a node without a terminal outlives SIGHUP, which tools send after they rotate logs', {
  timeout: 120_000,
}, async (context) => {
  const { node, address } = await started(context, [process.execPath, main, 'devnet'])
  const home = readFileSync(`/proc/${node}/cmdline`, 'utf8').split('\0')
  assert(home.includes('start'))
  const hasTerminal = readFileSync(`/proc/${node}/stat`, 'utf8').split(') ')[1]?.split(' ')[4] !== '0'
  if (hasTerminal) return context.skip('this test runs in a terminal')
  process.kill(node, 'SIGHUP')
  await until(async () => (await fetch(`${address}/health/live`)).status === 200)
  assert.ok(isRunning(node))
})
