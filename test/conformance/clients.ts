// The clients behind one interface: TypeScript's in this process, and any other through a driver program (README.md).
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { abandonSends } from '../../src/client/client.ts'
import { connect } from '../../src/client/connect/index.ts'
import { ClientError, isDenied, type MessageState } from '../../src/client/index.ts'
import { type ConsumeOptions, consume } from '../../src/client/consumer/index.ts'
import { applyPatch, type Patch } from '../mutants/patch.ts'
import { clientPython, pythonFolder } from '../support/python.ts'
import { defer, tempDir, type TestScope } from '../support/scope.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { trust } from './model-blocks.ts'
import type { Message, Position } from './model-chain.ts'

export interface Settings {
  /** Each URL with its token. */
  readonly nodes: Readonly<Record<string, string>>
  readonly busyTimeoutMs: number
  /** How long a node may be silent. */
  readonly silenceMs: number
  readonly genesis?: object
  readonly repeatsAreRetries: boolean
}

export interface Call {
  readonly method:
    | 'send'
    | 'sendMany'
    | 'sendArray'
    | 'sendGroup'
    | 'sendAndWait'
    | 'wait'
    | 'close'
    | 'consume'
    | 'read'
  readonly messages?: readonly Message[]
  /** The id to wait for, or the namespace to consume. */
  readonly name?: string
  readonly timeoutMs?: number
  /** For `read`: options of `consume`, and the item after which it stops before the end. */
  readonly options?: Pick<ConsumeOptions, 'from' | 'to' | 'since' | 'cursor'> & {
    readonly namespace?: string
    readonly namespaces?: readonly string[]
  }
  readonly stopsAt?: 'progress' | 'lag 0'
}

export interface Result {
  /** "ok", "marked" if any message is marked as a duplicate, or the kind of failure. */
  readonly outcome: string
  readonly error?: string
  readonly mayBecomeFinal?: boolean
  /** Of a wait. */
  readonly position?: Position
  /** Of an error. */
  readonly duplicates?: readonly number[]
  readonly stored?: readonly number[]
  readonly ids?: readonly string[]
  /** Of `read`: the text of each message, the lag of each progress item, and the last item's cursor. */
  readonly messages?: readonly string[]
  readonly lags?: readonly (number | null)[]
  readonly cursor?: ConsumeOptions['cursor']
}

export interface Tested {
  call(call: Call, signal: AbortSignal): Promise<Result>
  /** May include those of other clients. */
  readonly warnings: readonly string[]
  /** The case has ended, so the client's resends only waste time. */
  end(): void
}

export type Connect = (settings: Settings) => Tested

/** Without a callback, the TypeScript client prints them. */
const printed: string[] = []
console.warn = (text) => printed.push(text)

export const typeScript: Connect = ({ nodes, busyTimeoutMs, silenceMs, genesis, repeatsAreRetries }) => {
  const options = {
    nodes: Object.entries(nodes).map(([url, token]) => ({ url, token })),
    busyTimeoutMs,
    timeoutMs: silenceMs,
  }
  const connecting = connect({
    ...options,
    ...(genesis && { trust }),
    repeatsAreRetries,
  })
  const run = async ({ method, messages = [], name = '', timeoutMs }: Call, signal: AbortSignal) => {
    const diseq = await connecting
    const { client } = diseq
    const all = messages.map(({ text, ...rest }) => ({ data: Buffer.from(text, 'latin1'), ...rest }))
    if (method === 'send' || method === 'sendArray' || method === 'sendGroup')
      return client.send(all, { isGroup: method === 'sendGroup', signal, timeoutMs })
    if (method === 'sendAndWait') return client.send(all, { wait: 'final', signal, timeoutMs })
    if (method === 'sendMany') return (await diseq.sendMany(all)) as unknown as MessageState[]
    if (method === 'wait') return [await client.wait(name, { signal, timeoutMs })]
    if (method === 'close') await client.flush()
    else await Array.fromAsync(consume({ ...options, trust, namespace: name, signal }))
    return []
  }
  const call: Tested['call'] = (call, signal) =>
    call.method === 'read'
      ? read({ ...options, trust, signal, ...call.options } as ConsumeOptions, call).catch(resultOf)
      : run(call, signal).then((states) => successOf(call, states), resultOf)
  const end = () => void connecting.then(({ client }) => abandonSends(client))
  return { call, warnings: printed, end }
}

function successOf({ method }: Call, states: readonly MessageState[]): Result {
  if (method === 'consume') return { outcome: 'aborted' }
  const outcome = states.some(({ isDuplicate }) => isDuplicate) ? 'marked' : 'ok'
  if (method !== 'wait' && method !== 'sendAndWait') return { outcome }
  const { state, height = 0, index = 0 } = states[0] ?? assert.fail()
  assert.equal(state, 'final')
  return { outcome, position: { height, index } }
}

async function read(options: ConsumeOptions, { stopsAt }: Call): Promise<Result> {
  const [messages, lags] = [[] as string[], [] as (number | null)[]]
  let cursor: Result['cursor'] = null
  for await (const item of consume(options)) {
    cursor = item.cursor
    if (item.kind === 'message') messages.push(Buffer.from(item.data).toString())
    if (item.kind !== 'progress') continue
    lags.push(item.lag ?? null)
    if (stopsAt === 'progress' || stopsAt === `lag ${item.lag}`) break
  }
  return { outcome: 'ok', messages, lags, cursor }
}

function resultOf(error: unknown): Result {
  if (error instanceof RangeError) return { outcome: 'invalid', error: error.message }
  if (!(error instanceof ClientError)) throw error
  const own = ['busy', 'refused', 'timeout', 'aborted', 'other-chain', 'duplicate'].includes(error.code)
  const other = isDenied(error) ? 'denied' : own ? error.code : 'unavailable'
  const outcome = error.code === 'outcome-unknown' ? 'unknown' : other
  const { message, mayBecomeFinal, duplicates, stored, ids } = error
  return { outcome, error: message, mayBecomeFinal, duplicates, stored, ids }
}

/** Starts one process for all clients, when the first is needed, because that takes longer than most cases. */
export function driven(scope: TestScope, command: () => readonly string[], env = childEnvironment): Connect {
  const [results, warnings] = [new EventEmitter().setMaxListeners(0), [] as string[]]
  // Registers the scope's hook now, because inside a test it would belong to that test.
  defer(scope, () => undefined)
  const start = () => {
    const [program = '', ...args] = command()
    const child = spawn(scope, program, args, { env })
    createInterface(child.process.stdout ?? assert.fail()).on('line', (line) => {
      const { id, warning, ...result } = JSON.parse(line)
      if (warning === undefined) results.emit(String(id), result)
      else warnings.push(warning)
    })
    const write = (line: object) => child.process.stdin?.write(`${JSON.stringify(line)}\n`)
    return { write, ended: child.ended.then(() => [{ outcome: 'exit', error: child.err }]) }
  }
  let driver: ReturnType<typeof start> | undefined
  let count = 0
  return (settings) => {
    driver ??= start()
    const [{ write, ended }, client] = [driver, count++]
    const call: Tested['call'] = async (call, signal) => {
      const id = count++
      write({ id, client, settings, ...call })
      signal.addEventListener('abort', () => write({ cancel: id }))
      return (await Promise.race([once(results, String(id)), ended]))[0]
    }
    return { call, warnings, end: () => write({ end: client }) }
  }
}

export function python(scope: TestScope, name: 'Client' | 'AsyncClient'): Connect {
  const command = () => [clientPython() ?? '', '-B', join(pythonFolder, 'tests/driver.py'), name]
  return driven(scope, command, { ...childEnvironment, PYTHONPATH: patchedSources(scope) })
}

/** The loader of mutants patches only modules, so Python gets a patched copy. */
function patchedSources(test: TestScope): string {
  const all: Patch[] = JSON.parse(process.env.TEST_PATCHES ?? '[]')
  const patches = all.filter(({ file }) => file.startsWith('../python/'))
  if (patches.length === 0) return pythonFolder
  const folder = join(tempDir(test), 'python')
  cpSync(pythonFolder, folder, { recursive: true })
  for (const patch of patches) {
    const path = join(folder, patch.file)
    writeFileSync(path, applyPatch(readFileSync(path, 'utf8'), patch))
  }
  return folder
}
