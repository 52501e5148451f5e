// Measures the export and the audit in Python of a quiet namespace on a long chain of protocol 4. The chain is written
// in this process with a node's code, and a real node serves it. Run after a build: `node bench/span-proofs.ts [BLOCKS]`.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../src/client/index.ts'
import { homePaths } from '../src/state/home/home.ts'
import { writeSharedChain } from '../test/support/chains/shared-chain-home.ts'
import { commandFile } from '../test/support/command.ts'
import { pythonVerifier } from '../test/support/python.ts'
import './steal-time.ts'

const blockCount = Number(process.argv[2] ?? 100_000)
const entryCount = 100
const home = mkdtempSync(join(tmpdir(), 'diseq-spans-'))

function timed(what: string, program: string, ...args: string[]): string {
  const startedAt = performance.now()
  const output = execFileSync(program, args, { encoding: 'utf8', maxBuffer: 2 ** 30 })
  console.log(`${what}: ${Math.round(performance.now() - startedAt)} ms, ${output.length} bytes`)
  return output
}

async function measure(url: string): Promise<void> {
  const client = new Client({ nodes: [url] })
  const indexed = () =>
    client.namespaces({ prefix: 'quiet' }).then(({ namespaces }) => namespaces[0]?.messageCount)
  while ((await indexed().catch(() => 0)) !== entryCount) await sleep(500)
  const file = join(home, 'export.jsonl')
  const proof = ['proof', '--node', url, '--namespace', 'quiet', '--spans', '--to', 'latest']
  writeFileSync(file, timed('export', process.execPath, commandFile, ...proof))
  const audit = ['audit', '--genesis', homePaths(home).genesis, '--namespace', 'quiet', file]
  assert.equal(
    timed('audit', 'python3', pythonVerifier, ...audit)
      .trim()
      .split('\n').length,
    entryCount,
  )
}

try {
  const port = await writeSharedChain(home, blockCount, entryCount)
  const node = spawn(process.execPath, [commandFile, 'start', '--home', home], { stdio: 'ignore' })
  const ended = once(node, 'exit')
  await measure(`http://127.0.0.1:${port}`).finally(() => node.kill())
  await ended
} finally {
  rmSync(home, { recursive: true, force: true })
}
