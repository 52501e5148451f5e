// Collects the data for `diseq debug dump`: files from the home and API responses from the running node. Keys are
// never copied. Only the optional heap snapshot contains them, and it stays in the home.
import { closeSync, existsSync, fstatSync, readSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { arch, cpus, freemem, loadavg, platform, release, totalmem, uptime } from 'node:os'
import { join } from 'node:path'
import { withoutCredentials } from '../../../client/transport/credentials.ts'
import { accountsOfHome } from '../../../state/home/accounts-file.ts'
import { accountsPathOf, loadSettings } from '../../../state/home/config.ts'
import { homePaths } from '../../../state/home/home.ts'
import { peerIdOfHome } from '../../../state/home/keys.ts'
import { environmentNameOf, optionKeys } from '../../../state/home/options.ts'
import { readFile } from '../../../state/home/text.ts'
import { memoryLimitBytes } from '../../../node/process/memory-limit.ts'
import { softwareVersion } from '../../../node/process/version.ts'
import { openToRead } from '../../../state/storage/owner-reads.ts'
import { makeFolderSync, replaceFileSync } from '../../../state/storage/whole-file.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { dropRoot } from '../../drop-root.ts'
import { lineOf } from '../../errors.ts'
import { requestHeap } from '../../heap-requests.ts'
import { addressOfHome, useTokenOfHome } from '../../home-node.ts'

interface DumpOptions {
  readonly home: string
  readonly folder: string
  /** URL of the running node; by default taken from the home. */
  readonly node: string | undefined
  readonly isHeapWanted: boolean
  readonly isForced: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly onProgress: (what: string) => void
}

interface Dump {
  readonly files: readonly string[]
  /** What could not be collected, and why. */
  readonly missing: readonly string[]
  readonly heapFile: string | undefined
}

/** Only this much of the log's tail is copied, because a log can be gigabytes long. */
const logBytesMax = 8 * 1024 * 1024
const replyTimeoutMs = 10_000

const views = {
  'status.json': '/v1/status',
  'peers.json': '/v1/peers',
  'validators.json': '/v1/validators',
  'pool.json': '/v1/pool?limit=50',
  'commitments.json': '/v1/commitments',
  'evidence.json': '/v1/evidence',
  'limits.json': '/v1/config',
  'latest-block.json': '/v1/blocks/latest',
  'ready.json': '/health/ready',
  'metrics.txt': '/metrics',
}

/** Writes the dump directory. Unavailable data is listed in the result and is not an error.
 *  @throws Failure if a heap snapshot is requested and the node does not write it. */
export async function makeDump(options: DumpOptions): Promise<Dump> {
  const { home, folder, env, onProgress } = options
  const paths = homePaths(home)
  const files: string[] = []
  const missing: string[] = []
  makeFolderSync(folder, 0o700)
  const write = (name: string, content: string | Uint8Array): void => {
    replaceFileSync(join(folder, name), content, { mode: 0o600 })
    files.push(name)
  }
  write('machine.json', `${JSON.stringify(await machine(home), null, 2)}\n`)
  for (const [name, path] of Object.entries({ 'config.yaml': paths.config, 'genesis.json': paths.genesis })) {
    if (existsSync(path)) write(name, readFile(path))
    else missing.push(`${path}: not found`)
  }
  if (existsSync(paths.guards)) write('guards.yaml', readFile(paths.guards))
  try {
    const settings = loadSettings({ home, env: {} })
    const file = accountsOfHome(home, settings)
    // Neither the customers' names nor their tokens.
    const summary = {
      path: accountsPathOf(home, settings.config),
      count: Object.keys(file?.accounts ?? {}).length,
    }
    if (file !== undefined) write('accounts.json', `${JSON.stringify(summary, null, 2)}\n`)
  } catch (error) {
    missing.push(lineOf(error))
  }
  if (existsSync(paths.log)) write('node.log', endOf(paths.log))
  else missing.push(`${paths.log}: the node logs elsewhere; add its log manually`)
  write('environment.json', `${JSON.stringify(ownVariables(env), null, 2)}\n`)

  useTokenOfHome(home)
  const address = options.node ?? addressOfHome(home, env)
  onProgress(`querying ${address}`)
  const otherNode = await otherNodeAt(address, home)
  if (otherNode !== undefined) missing.push(`${address}: ${otherNode}`)
  // In parallel, so that a hung node costs only one timeout.
  const replies = await Promise.all(
    (otherNode === undefined ? Object.entries(views) : []).map(async ([name, path]) => ({
      name,
      path,
      reply: await ask(`${address}${path}`),
    })),
  )
  for (const { name, path, reply } of replies) {
    if ('text' in reply) write(name, reply.text)
    else missing.push(`${address}${path}: ${reply.reason}`)
  }
  // The kernel accepts connections for a node that is paused.
  const hasStopped = async () => {
    const reply = otherNode === undefined ? await ask(`${address}/health/live`) : undefined
    return reply !== undefined && 'reason' in reply && /ECONNREFUSED/.test(reply.reason)
  }
  const { isHeapWanted, isForced } = options
  if (isHeapWanted) await dropRoot()
  const heapFile = isHeapWanted ? await requestHeap(home, onProgress, { isForced, hasStopped }) : undefined
  return { files, missing, heapFile }
}

async function machine(home: string): Promise<object> {
  const { bsize, blocks, bavail } = await statfs(home)
  return {
    diseq: softwareVersion(),
    node: process.version,
    system: `${platform()} ${release()} ${arch()}`,
    cpus: cpus().length,
    load: loadavg(),
    memoryBytes: { total: totalmem(), free: freemem(), limit: memoryLimitBytes() },
    diskBytes: { total: bsize * blocks, free: bsize * bavail },
    uptimeSeconds: Math.round(uptime()),
    time: new Date().toISOString(),
  }
}

function endOf(path: string): Uint8Array {
  const file = openToRead(path)
  try {
    const { size } = fstatSync(file)
    const length = Math.min(size, logBytesMax)
    const bytes = new Uint8Array(length)
    return bytes.subarray(0, readSync(file, bytes, 0, length, size - length))
  } finally {
    closeSync(file)
  }
}

/** The DISEQ_* variables, redacted unless they are known not to be secret: DISEQ_PASSPHRASE decrypts the keys, and a
 *  misspelled variable may hold the same value. */
function ownVariables(env: DumpOptions['env']): object {
  const shown = ['DISEQ_HOME', 'DISEQ_PASSPHRASE_FILE', ...optionKeys.map(environmentNameOf)]
  const shownValue = (name: string, value = '') =>
    name === 'DISEQ_NODE' ? withoutCredentials(value) : shown.includes(name) ? value : '(redacted)'
  const own = Object.entries(env).filter(([name]) => name.startsWith('DISEQ_'))
  return Object.fromEntries(own.map(([name, value]) => [name, shownValue(name, value)]))
}

/** Why the address does not lead to this home's node; undefined if it does, or if the node may be partly hung. Another
 *  node may have taken the port of a stopped one. */
async function otherNodeAt(address: string, home: string): Promise<string | undefined> {
  const reply = await ask(`${address}/v1/status`)
  if (!('text' in reply))
    return /ECONNREFUSED/.test(reply.reason)
      ? 'no node is running there; start it, or pass its address with --node'
      : undefined
  let own: PeerId
  try {
    own = peerIdOfHome(home)
  } catch (error) {
    return `cannot identify the node at this address: ${(error as Error).message}`
  }
  const there = peerIdIn(reply.text)
  if (there === own) return undefined
  const who =
    there === undefined
      ? 'no DISEQ node responds at this address'
      : `a different node responds at this address: ${there}`
  return `${who}, but this home's node is ${own}; start it, or pass its address with --node`
}

function peerIdIn(status: string): unknown {
  try {
    return (JSON.parse(status) as { peerId?: unknown } | null)?.peerId
  } catch {
    return undefined
  }
}

async function ask(url: string): Promise<{ text: string } | { reason: string }> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(replyTimeoutMs) })
    return { text: await response.text() }
  } catch (error) {
    const { cause, message } = error as Error
    return { reason: cause instanceof Error && cause.message !== '' ? cause.message : message }
  }
}
