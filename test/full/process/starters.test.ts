// Tests when a network ends with the program that started it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { commandFile } from '../../support/command.ts'
import { freePorts } from '../../support/free-ports.ts'
import { tempDir } from '../../support/scope.ts'
import { childEnvironment, spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** A network of one node, started by these words. Ready when it resolves. */
async function started(context: TestContext, words: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const output = join(tempDir(context), 'net')
  const port = await freePorts(2)
  const [command = '', ...args] = words
  const ports = ['--base-http-port', String(port), '--base-p2p-port', String(port + 1)]
  const child = spawn(
    context,
    command,
    [...args, '--json', '--output', output, '--validators', '1', ...ports],
    {
      cwd: root,
      env: { ...childEnvironment, _: words[0], ...env },
    },
  )
  await child.waitForOutput(/"ready"/)
  const pidFile = join(output, 'node0', 'node.pid')
  const node = Number(readFileSync(pidFile, 'utf8'))
  return { child: child.process, ended: child.ended, node, address: `http://127.0.0.1:${port}` }
}

function isRunning(id: number): boolean {
  try {
    return process.kill(id, 0)
  } catch {
    // No such process.
    return false
  }
}

test('a network that npx started ends with it, however that went', async (context) => {
  const { child, node } = await started(context, ['npx', '--no-install', 'diseq', 'devnet'])
  child.kill('SIGKILL')
  await waitFor('the node has stopped', async () => !isRunning(node))
})

test('a terminal that hangs up ends a network, and that is no success', async (context) => {
  const { child, ended, node } = await started(context, [process.execPath, commandFile, 'devnet'])
  child.kill('SIGHUP')
  assert.equal(await ended, 129)
  assert.equal(isRunning(node), false)
})

const noNohup = spawnSync('nohup', ['--version']).error === undefined ? false : 'nohup is missing'

test('nohup keeps a network running when its terminal hangs up', { skip: noNohup }, async (context) => {
  const words = ['nohup', process.execPath, commandFile, 'devnet']
  const { child, ended, address } = await started(context, words)
  child.kill('SIGHUP')
  // A second signal is handled after the first: once the node has answered, the first one did no harm.
  assert.equal((await fetch(`${address}/health/live`)).status, 200)
  child.kill('SIGTERM')
  assert.equal(await ended, 0)
})

test('a node without a terminal outlives SIGHUP, which tools send after they rotate logs', async (context) => {
  const { node, address } = await started(context, ['setsid', process.execPath, commandFile, 'devnet'])
  const home = readFileSync(`/proc/${node}/cmdline`, 'utf8').split('\0')
  assert(home.includes('start'))
  const hasTerminal = readFileSync(`/proc/${node}/stat`, 'utf8').split(') ')[1]?.split(' ')[4] !== '0'
  assert(!hasTerminal)
  process.kill(node, 'SIGHUP')
  await waitFor('the node answers', async () => (await fetch(`${address}/health/live`)).status === 200)
  assert.ok(isRunning(node))
})

test('SIGUSR1 does not open the debugger of a node', async (context) => {
  const inspectorPort = await freePorts(1)
  const env = { NODE_OPTIONS: `--inspect-port=${inspectorPort}` }
  const { node, address } = await started(context, [process.execPath, commandFile, 'devnet'], env)
  process.kill(node, 'SIGUSR1')
  // A block takes longer than a signal.
  const headers = { 'content-type': 'application/json' }
  const body = JSON.stringify({ data: 'YQ==' })
  const response = await fetch(`${address}/v1/messages?wait=final`, { method: 'POST', headers, body })
  assert.equal(response.status, 200)
  await assert.rejects(fetch(`http://127.0.0.1:${inspectorPort}/json/version`))
})

test('SIGUSR1 does not open the debugger of a command that holds a token', async (context) => {
  const server = createServer().listen(0, '127.0.0.1')
  context.after(() => server.close())
  await once(server, 'listening')
  const node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const command = spawn(context, process.execPath, [
    '--inspect-port=0',
    commandFile,
    'status',
    '--node',
    node,
  ])
  const [, response] = await once(server, 'request')
  command.process.kill('SIGUSR1')
  response.writeHead(400).end()
  await command.ended
  assert.doesNotMatch(command.output, /Debugger listening/)
})
