// The TypeScript client and the Python client behind one interface, so that one table of cases tests both.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Client, ClientError, isDenied } from '../../../src/client/index.ts'
import { applyPatch, type Patch } from '../../mutants/patch.ts'
import { pythonFolder } from '../python.ts'
import { tempDir, type TestScope } from '../scope.ts'
import { childEnvironment, spawn } from '../spawn.ts'
import { idOf, type Text } from './model-network.ts'

export type Failure = 'unavailable' | 'busy' | 'refused' | 'denied' | 'timeout'

/** A call resolves to the kind of its failure, or to whether each message was a duplicate. */
export interface Writer {
  send(message: Text): Promise<Failure | readonly boolean[]>
  sendMany(messages: readonly Text[]): Promise<Failure | readonly boolean[]>
  sendGroup(messages: readonly Text[]): Promise<Failure | readonly boolean[]>
  wait(message: Text, timeoutMs?: number): Promise<Failure | 'final'>
}

export interface WriterOptions {
  readonly nodes: readonly string[]
  readonly busyTimeoutMs: number
}

const fieldsOf = (message: Text) => (typeof message === 'string' ? { text: message } : message)

export function typeScriptWriter(options: WriterOptions): Writer {
  const client = new Client(options)
  const outgoing = (message: Text) => {
    const { text, ...rest } = fieldsOf(message)
    return { data: Buffer.from(text), ...rest }
  }
  const failureOf = (error: unknown): Failure => {
    if (!(error instanceof ClientError)) throw error
    if (isDenied(error)) return 'denied'
    return (['busy', 'refused', 'timeout'] as const).find((code) => code === error.code) ?? 'unavailable'
  }
  const outcomeOf = (sent: Promise<readonly { readonly isDuplicate?: boolean }[]>) =>
    sent.then((states) => states.map(({ isDuplicate }) => isDuplicate === true), failureOf)
  return {
    send: (message) => outcomeOf(client.send(outgoing(message))),
    sendMany: (messages) =>
      outcomeOf(
        Array.fromAsync(client.sendMany(messages.map((each) => [outgoing(each)]))).then((all) => all.flat()),
      ),
    sendGroup: (messages) => outcomeOf(client.send(messages.map(outgoing), { isGroup: true })),
    wait: (message, timeoutMs = 30_000) =>
      client.wait(idOf(message), { timeoutMs }).then(({ state }) => {
        assert.equal(state, 'final')
        return 'final' as const
      }, failureOf),
  }
}

const failureOfClass: Readonly<Record<string, Failure>> = {
  UnavailableError: 'unavailable',
  BusyError: 'busy',
  RefusedError: 'refused',
  DeniedError: 'denied',
  WaitTimeoutError: 'timeout',
}

/** Starts one process for all writers, because that takes longer than most cases. */
export function pythonWriters(scope: TestScope): (options: WriterOptions) => Writer {
  const env = { ...childEnvironment, PYTHONPATH: patchedSources(scope) }
  const child = spawn(scope, 'python3', ['-B', join(pythonFolder, 'tests/driver.py')], { env })
  const results = new EventEmitter().setMaxListeners(0)
  createInterface(child.process.stdout ?? assert.fail()).on('line', (line) => {
    const result = JSON.parse(line)
    results.emit(String(result.number), result)
  })
  const ended = child.ended.then(() => [{ error: 'exit', message: child.err }])
  let callCount = 0
  return ({ nodes, busyTimeoutMs }) => {
    const options = JSON.stringify({ nodes, busy_timeout: busyTimeoutMs / 1_000 })
    const call = async <T>(
      method: string,
      argument: unknown,
      read: (value: never) => T,
    ): Promise<Failure | T> => {
      const number = callCount++
      child.process.stdin?.write(`${JSON.stringify([number, options, method, argument])}\n`)
      const [{ value, error, message }] = await Promise.race([once(results, String(number)), ended])
      return error === undefined ? read(value as never) : (failureOfClass[error] ?? assert.fail(message))
    }
    const sending = (method: string) => (messages: readonly Text[]) =>
      call(method, messages.map(fieldsOf), (sent: { is_duplicate: boolean }[]) =>
        sent.map((each) => each.is_duplicate),
      )
    return {
      send: (message) => sending('send')([message]),
      sendMany: sending('send_many'),
      sendGroup: sending('send_group'),
      wait: (message, timeoutMs = 30_000) =>
        call('wait', { id: idOf(message), timeoutMs }, () => 'final' as const),
    }
  }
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
