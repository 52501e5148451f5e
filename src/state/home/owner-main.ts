// The child process of owner-process.ts. It loads its modules as root, because the program may be installed where the
// home's owner cannot read it. It then permanently drops its privileges to that user, and runs the tasks that its
// parent sends.
import { become } from '../storage/owner-reads.ts'
import { toError } from '../../util/errors.ts'
import type { Owner } from './owner.ts'
import { canReplacePath } from './root-paths.ts'
import { listeners, type Reply, type Tasks } from './owner-process.ts'
import { holdFile, withHomeFolder } from './text.ts'

// Without a listener, SIGUSR1 opens Node's debugger to every local user.
process.on('SIGUSR1', () => undefined)
process.on('disconnect', () => process.exit())

const [url = '', ownerJson = ''] = process.argv.slice(2)
const owner: Owner = JSON.parse(ownerJson)
const { tasks }: { tasks: Tasks } = await import(url)
const passphraseFile = withHomeFolder(process.env.DISEQ_PASSPHRASE_FILE ?? '')
// Read the passphrase file now, because the owner may not be allowed to. Skip that if the owner could redirect its
// path.
if (passphraseFile && !canReplacePath(passphraseFile, owner)) holdFile(passphraseFile)
become(owner)

const reply = (message: Reply) => void process.send?.(message)
listeners.onWarning = (warning) => reply({ warning })
listeners.onProgress = (progress) => reply({ progress })
process.on('message', async ({ task, args }: { task: string; args: never[] }) => {
  try {
    reply({ result: await tasks[task]?.(...args) })
  } catch (thrown) {
    const { name, message, code, syscall, path }: NodeJS.ErrnoException = toError(thrown)
    reply({ error: { name, message, code, syscall, path } })
  }
})
