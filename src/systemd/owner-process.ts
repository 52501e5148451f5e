// Runs the tasks of owner-tasks.ts as a home's owner. Root stays root, and has a child process for them.
import { type ChildProcess, fork } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Owner, ownerOf } from '../home/backup/owner.ts'
import { HomeError, type HomeErrorCode } from '../home/home-error.ts'
import type { CopyProgress } from '../storage/index.ts'
import { listeners, tasks } from './owner-tasks.ts'
import { ServiceError, type Variables } from './system.ts'

export type Reply =
  | { readonly warning: string }
  | { readonly progress: CopyProgress }
  | { readonly result: unknown }
  | {
      readonly error: Record<'name' | 'message', string> &
        Record<'code' | 'syscall' | 'path', string | undefined>
    }

type Tasks = typeof tasks
/** Runs one task at a time. */
export type RunTask = <Name extends keyof Tasks>(
  task: Name,
  ...args: Parameters<Tasks[Name]>
) => Promise<Awaited<ReturnType<Tasks[Name]>>>

/** The home's owner, if this process is root and the owner is not. */
export function otherOwnerOf(home: string): Owner | undefined {
  const owner = ownerOf(home)
  return process.geteuid?.() === 0 && owner.uid !== 0 ? owner : undefined
}

/** The variables that the node's user may see. The others include the repository's credentials. */
export function nodeVariablesIn(env: Variables): Record<string, string> {
  return Object.fromEntries(
    Object.entries(env).flatMap(([name, value]) =>
      name.startsWith('DISEQ_') && value !== undefined ? [[name, value]] : [],
    ),
  )
}

export async function withOwnerOf<T>(
  home: string,
  work: (runTask: RunTask) => Promise<T>,
  own: Partial<typeof listeners> = {},
): Promise<T> {
  Object.assign(listeners, own)
  const owner = otherOwnerOf(home)
  if (owner === undefined)
    return work((async (task, ...args) =>
      (tasks[task] as (...args: unknown[]) => unknown)(...args)) as RunTask)
  const main = fileURLToPath(new URL(`owner-main${extname(import.meta.url)}`, import.meta.url))
  const child = fork(main, [String(owner.uid), String(owner.gid), ...(owner.name ? [owner.name] : [])], {
    env: nodeVariablesIn(process.env),
    execArgv: [],
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ended = new Promise<void>((resolve) => child.on('exit', resolve).on('error', () => resolve()))
  try {
    return await work(((task, ...args) => ask(child, { task, args }, ended)) as RunTask)
  } finally {
    if (child.connected) child.disconnect()
    await ended
  }
}

function ask(child: ChildProcess, request: object, ended: Promise<void>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.removeAllListeners('message').on('message', (reply: Reply) => {
      if ('warning' in reply) listeners.onWarning(reply.warning)
      else if ('progress' in reply) listeners.onProgress(reply.progress)
      else if (!('error' in reply)) resolve(reply.result)
      else if (reply.error.name === 'HomeError')
        reject(new HomeError(reply.error.code as HomeErrorCode, reply.error.message))
      else reject(Object.assign(new Error(), reply.error))
    })
    void ended.then(() => reject(new ServiceError("the process that works as the home's owner was killed")))
    child.send(request)
  })
}
