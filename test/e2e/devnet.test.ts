// A new user's first steps: a network of four processes, a message, Ctrl-C, and a second start with the same data.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { defer, tempDir, type TestScope } from '../support/scope.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const scratch = tempDir()
const output = join(scratch, 'net')

test('devnet takes messages, outlives a node, stops at Ctrl-C and goes on later', async (t) => {
  const basePort = await freePorts(8)
  const ports = ['--base-http-port', `${basePort}`, '--base-p2p-port', `${basePort + 4}`]
  const first = await startDevnet(t, [...ports, '--cors-origins', 'https://page.example'])
  assert.equal(first.ready.height, 0)
  assert.equal(first.ready.nodes.length, 4)
  for (const node of first.ready.nodes) {
    const { headers } = await fetch(`${node}/v1/status`, { headers: { origin: 'https://page.example' } })
    assert.equal(headers.get('access-control-allow-origin'), 'https://page.example')
  }

  const [id, height] = send(first.ready.nodes, 'first').split(' ')
  assert.match(id ?? '', /^[0-9a-f]{64}$/)
  assert.equal(height, '1')
  const block = JSON.parse(await first.nextLine())
  assert.deepEqual([block.event, block.height, block.messageCount], ['block', 1, 1])

  const { peers } = first
  const fourth = peers.find(({ command }) => command.includes(join(output, 'node3')))
  assert.ok(fourth)
  process.kill(fourth.pid, 'SIGKILL')
  assert.match(send(first.ready.nodes.slice(0, 3), 'second'), /^[0-9a-f]{64} 2 0$/)

  const refused = diseq(['devnet', '--output', output])
  assert.equal(refused.status, 1)
  assert.match(refused.stderr, /is in use, possibly by a network that is still running/)

  assert.equal(await first.stop(), 0)
  for (const { pid } of peers) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' })

  const second = await startDevnet(t, [])
  assert.equal(second.ready.height, 2)
  assert.match(send(second.ready.nodes, 'third'), / 3 0$/)
  assert.equal(await second.stop(), 0)
  // The block is reported although the network stopped right after it became final.
  assert.equal(JSON.parse(await second.nextLine()).height, 3)

  const otherPort = await freePorts(8)
  const third = await startDevnet(t, [
    '--base-http-port',
    `${otherPort}`,
    '--base-p2p-port',
    `${otherPort + 4}`,
  ])
  assert.equal(third.ready.nodes[0], `http://127.0.0.1:${otherPort}`)
  // The page of each node may ask the others, also when it was opened by the name of this machine.
  for (const origin of [third.ready.nodes[0], `http://localhost:${otherPort}`]) {
    const { headers } = await fetch(`${third.ready.nodes[3]}/v1/status`, { headers: { origin } })
    assert.equal(headers.get('access-control-allow-origin'), origin)
  }
  assert.match(send(third.ready.nodes, 'fourth'), / 4 0$/)
  assert.equal(await third.stop(), 0)
})

test('a port that is taken at the first start leaves no network behind that is tied to it', async (t) => {
  const other = createServer().listen(0, '127.0.0.1')
  defer(t, () => other.close())
  await once(other, 'listening')
  const { port } = other.address() as AddressInfo
  const folder = join(scratch, 'never-made')
  const base = await freePorts(4)
  const ports = ['--base-http-port', `${port}`, '--base-p2p-port', `${base}`]
  const refused = diseq(['devnet', '--output', folder, ...ports])
  assert.equal(refused.status, 1)
  assert.match(refused.stderr, /is in use, .* choose other ports for this run with --base-http-port/)
  assert.equal(existsSync(folder), false)
})

async function startDevnet(t: TestScope, options: readonly string[]) {
  const child = spawn(t, process.execPath, [commandFile, 'devnet', '--json', '--output', output, ...options])
  let linesRead = 0
  const nextLine = async (): Promise<string> => {
    const line = await waitFor('devnet prints a line', () => {
      const next = child.out.split('\n').slice(0, -1)[linesRead]
      assert(next !== undefined || child.isRunning, `devnet ended: ${child.err}`)
      return next
    })
    linesRead += 1
    return line
  }
  const ready: { height: number; nodes: string[] } = JSON.parse(await nextLine())
  return { ready, nextLine, stop: () => child.stop('SIGINT'), peers: childrenOf(child.process.pid ?? 0) }
}

/** Sends a message and returns its place once it is final: `id height index`. */
function send(nodes: readonly string[], text: string): string {
  const { status, stdout, stderr } = diseq(['send', '--wait', '--node', nodes[0] ?? '', text])
  assert.equal(status, 0, stderr)
  return stdout.trim()
}

function diseq(args: readonly string[]) {
  return spawnSync(process.execPath, [commandFile, ...args], { encoding: 'utf8' })
}

/** In no fixed order, because process ids begin again when they reach their limit. */
function childrenOf(pid: number): { pid: number; command: string }[] {
  const { stdout } = spawnSync('ps', ['-A', '-ww', '-o', 'pid=,ppid=,args='], { encoding: 'utf8' })
  return stdout.split('\n').flatMap((row) => {
    const [, child, parent, command = ''] = /^\s*(\d+)\s+(\d+)\s+(.*)/.exec(row) ?? []
    return Number(parent) === pid ? [{ pid: Number(child), command }] : []
  })
}
