// Runs tasks as a home's owner, for a command that must stay root. A child process becomes that user, and gets the tasks'
// arguments and returns their results through a pipe.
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

/** Runs one task at a time. */
export type RunTask<Own extends Tasks> = <Name extends keyof Own>(
  task: Name,
  ...args: Parameters<Own[Name]>
) => Promise<Awaited<ReturnType<Own[Name]>>>

/** A task reports to these, and its caller sets them. */
export const listeners = {
  onWarning: (_text: string): void => undefined,
  onProgress: (_progress: CopyProgress): void => undefined,
}

/** The variables that the node's user may see. The others include the repository's credentials. */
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
  /** Of the module that exports them as `tasks`. */
  readonly url: string
  /** The child's working directory, which root enters for it. */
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
