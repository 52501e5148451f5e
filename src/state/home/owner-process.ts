// Runs tasks as a home's owner, for a command that must itself stay root. A child process drops its privileges to that
// user, receives each task's arguments through a pipe, and sends back the result.
import { type ChildProcess, fork } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { CopyProgress } from '../storage/index.ts'
import { HomeError, type HomeErrorCode } from './home-error.ts'
import type { Owner } from './owner.ts'

export type Reply =
  | { readonly warning: string }
  | { readonly progress: CopyProgress }
  | { readonly result: unknown }
  | {
      readonly error: Record<'name' | 'message', string> &
        Record<'code' | 'syscall' | 'path', string | undefined>
    }

export type Tasks = Readonly<Record<string, (...args: never[]) => unknown>>

/** Runs a task by name. Only one may be running at a time. */
export type RunTask<Own extends Tasks> = <Name extends keyof Own>(
  task: Name,
  ...args: Parameters<Own[Name]>
) => Promise<Awaited<ReturnType<Own[Name]>>>

/** The callbacks through which a task reports warnings and progress. `withTasks` sets them. */
export const listeners = {
  onWarning: (_text: string): void => undefined,
  onProgress: (_progress: CopyProgress): void => undefined,
}

/** The `DISEQ_*` variables, which the node's user may see. The rest are withheld, because they may include the
 *  credentials of the backup repository. */
export function nodeVariablesIn(env: Readonly<Record<string, string | undefined>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(env).flatMap(([name, value]) =>
      name.startsWith('DISEQ_') && value !== undefined ? [[name, value]] : [],
    ),
  )
}

interface Options<Own extends Tasks> extends Partial<typeof listeners> {
  /** If undefined, the tasks run in this process. */
  readonly owner: Owner | undefined
  readonly tasks: Own
  /** The URL of the module that exports these tasks as `tasks`. The child process imports it. */
  readonly url: string
  /** The child's working directory. The child enters it while still root, so the owner need not be able to reach it. */
  readonly cwd?: string
}

export async function withTasks<Own extends Tasks, T>(
  { owner, tasks, url, cwd, ...own }: Options<Own>,
  work: (runTask: RunTask<Own>) => Promise<T>,
): Promise<T> {
  Object.assign(listeners, own)
  if (owner === undefined) return work((async (task, ...args) => tasks[task]?.(...args)) as RunTask<Own>)
  const main = fileURLToPath(new URL(`owner-main${extname(import.meta.url)}`, import.meta.url))
  const child = fork(main, [url, JSON.stringify(owner)], {
    cwd,
    env: nodeVariablesIn(process.env),
    execArgv: [],
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ended = new Promise<void>((resolve) => child.on('exit', resolve).on('error', () => resolve()))
  try {
    return await work(((task, ...args) => ask(child, { task, args })) as RunTask<Own>)
  } finally {
    if (child.connected) child.disconnect()
    await ended
  }
}

function ask(child: ChildProcess, request: object): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers()
  const onMessage = (reply: Reply) => {
    if ('warning' in reply) listeners.onWarning(reply.warning)
    else if ('progress' in reply) listeners.onProgress(reply.progress)
    else if (!('error' in reply)) resolve(reply.result)
    else if (reply.error.name === 'HomeError')
      reject(new HomeError(reply.error.code as HomeErrorCode, reply.error.message))
    else reject(Object.assign(new Error(), reply.error))
  }
  const onEnd = () =>
    reject(new HomeError('missing', "the process that works as the home's owner was killed"))
  child.on('message', onMessage).on('close', onEnd)
  child.send(request, (error) => error && onEnd())
  return promise.finally(() => child.off('message', onMessage).off('close', onEnd))
}
