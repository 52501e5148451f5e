// Runs the system's resolver (getaddrinfo) in a child process. This file is both the child and the code that forks it.
//
// Only getaddrinfo honors /etc/hosts, search domains and the rest of the system's configuration. But it cannot be
// cancelled, and Node runs it on the thread pool: while name servers are silent, lookups take half of the threads that
// LevelDB and the file system need, and the process cannot exit until every queued lookup has timed out.
import { type ChildProcess, fork } from 'node:child_process'
import dns, { type LookupAddress, type LookupAllOptions } from 'node:dns'
import { access } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { errorCode } from '../../util/errors.ts'
import { tasksMax } from '../process/process-limits.ts'

interface Request {
  readonly id: number
  readonly name: string
  readonly options: LookupAllOptions
}

type Reply =
  | { readonly id: number; readonly addresses: LookupAddress[] }
  | { readonly id: number; readonly code: string }

const threadsMax = 64
/** Below this limit, a child could take the tasks that the node needs for its own threads. */
const tasksMin = 64
/** The default size of Node's thread pool. */
const ownThreads = 4
/** Node may hang instead of exiting if it cannot start its threads. */
const startMaxMs = 10_000
/** A node whose peers are all connected needs no lookups, and should not pay for an idle process. */
const idleMs = 60_000

const ownFile = fileURLToPath(import.meta.url)

export class LookupProcess {
  /** Resolves to undefined if the child could not start. */
  #child: Promise<ChildProcess | undefined> | undefined
  readonly #pending = new Map<number, (reply: Reply) => void>()
  #lastId = 0
  #idleTimer: NodeJS.Timeout | undefined
  readonly #tasksMax = tasksMax()
  readonly #threads = Math.min(threadsMax, Math.floor(this.#tasksMax / 4))

  /** How many lookups run at once: Node gives them half of its thread pool. */
  get capacity(): number {
    return Math.floor((this.#tasksMax < tasksMin ? ownThreads : this.#threads) / 2)
  }

  /** Looks a name up as `net.connect` does. The child never keeps this process alive. Where no child can be started, as
   *  under a limit on processes, the lookup runs in this process.
   *  @throws Error with the resolver's `code`. */
  async lookup(name: string): Promise<LookupAddress[]> {
    const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG
    const options = { all: true, hints, order: dns.getDefaultResultOrder() } as const
    const request = { id: ++this.#lastId, name, options }
    clearTimeout(this.#idleTimer)
    this.#child ??= this.#start()
    const child = await this.#child
    const reply = await (child === undefined ? answer(request) : this.#ask(child, request))
    if (this.#pending.size === 0) {
      clearTimeout(this.#idleTimer)
      this.#idleTimer = setTimeout(() => this.#end(), idleMs).unref()
    }
    if ('code' in reply)
      throw Object.assign(new Error(`getaddrinfo ${reply.code} ${name}`), { code: reply.code })
    return reply.addresses
  }

  #ask(child: ChildProcess, request: Request): Promise<Reply> {
    const { id } = request
    return new Promise<Reply>((resolve) => {
      this.#pending.set(id, resolve)
      child.send(request, (error) => error && resolve({ id, code: 'ECANCELLED' }))
    }).finally(() => this.#pending.delete(id))
  }

  #start(): Promise<ChildProcess | undefined> {
    if (this.#tasksMax < tasksMin) return Promise.resolve(undefined)
    const started = new Promise<ChildProcess | undefined>((resolve) => {
      // The node's own options, such as an inspector's port or a preloaded agent, are not meant for the child.
      const env = { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: String(this.#threads) }
      const child = fork(ownFile, { env, execArgv: [], stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
      child.on('error', () => resolve(undefined)).once('exit', () => resolve(undefined))
      const deadline = setTimeout(() => child.pid && child.kill('SIGKILL'), startMaxMs).unref()
      child.once('message', () => {
        clearTimeout(deadline)
        child.on('message', (reply: Reply) => this.#pending.get(reply.id)?.(reply))
        child.once('exit', () => {
          if (this.#child !== started) return
          this.#child = undefined
          for (const [id, settle] of this.#pending) settle({ id, code: 'ECANCELLED' })
        })
        resolve(child)
      })
      child.unref()
      child.channel?.unref()
    }).catch(() => undefined)
    return started
  }

  #end(): void {
    void this.#child?.then((child) => child?.kill('SIGKILL'))
    this.#child = undefined
  }
}

function answer({ id, name, options }: Request): Promise<Reply> {
  return dns.promises.lookup(name, options).then(
    (addresses) => ({ id, addresses }),
    (error: unknown) => ({ id, code: errorCode(error) ?? 'EAI_FAIL' }),
  )
}

if (process.argv[1] === ownFile && process.send !== undefined) {
  process.title = 'diseq-resolver'
  // An ordinary exit would wait for the lookups in progress.
  const end = () => process.kill(process.pid, 'SIGKILL')
  process.once('disconnect', end).on('error', end)
  process.on('message', (request: Request) => void answer(request).then((reply) => process.send?.(reply)))
  // The first use of the thread pool starts it, and aborts the process if the system refuses a thread.
  access(ownFile, () => process.send?.('ready'))
}
