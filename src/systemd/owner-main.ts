// The child process of owner-process.ts. It loads its modules as root, because the program may be installed where the
// home's owner cannot read it. It then becomes that user for good, and runs the tasks that its parent sends.
import { holdFile } from '../home/text.ts'
import { toError } from '../util/errors.ts'
import { ifThere } from './optional-files.ts'
import type { Reply } from './owner-process.ts'
import { listeners, tasks } from './owner-tasks.ts'

// Without a listener, SIGUSR1 opens Node's debugger to every local user.
process.on('SIGUSR1', () => undefined)
process.on('disconnect', () => process.exit())

const [uid = '', gid = '', userName] = process.argv.slice(2)
const { DISEQ_PASSPHRASE_FILE: passphraseFile } = process.env
// Only root may be able to read it.
if (passphraseFile) ifThere(() => holdFile(passphraseFile))
const { initgroups } = process as unknown as { initgroups(user: string, group: number): void }
if (userName === undefined) process.setgroups?.([])
else initgroups(userName, Number(gid))
process.setgid?.(Number(gid))
process.setuid?.(Number(uid))

const reply = (message: Reply) => void process.send?.(message)
listeners.onWarning = (warning) => reply({ warning })
listeners.onProgress = (progress) => reply({ progress })
process.on('message', async ({ task, args }: { task: keyof typeof tasks; args: unknown[] }) => {
  try {
    reply({ result: await (tasks[task] as (...args: unknown[]) => unknown)(...args) })
  } catch (thrown) {
    const { name, message, code, syscall, path }: NodeJS.ErrnoException = toError(thrown)
    reply({ error: { name, message, code, syscall, path } })
  }
})
