// `diseq service` on a machine of the manual, whose working directory stands for the root of its file system. The files and
// the backups are real. Users, owners and systemd are left to test/soak/systemd.test.ts, and the machine starts the node.
import { existsSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { addServiceCommand } from '../../../src/cli/commands/service.ts'
import { explain } from '../../../src/cli/errors.ts'
import { processTerminal } from '../../../src/cli/terminal.ts'
import { TerminalCommand } from '../../../src/cli/terminal-command.ts'
import { writeLastBackup } from '../../../src/state/home/backup/last-backup.ts'
import { type System, systemOf } from '../../../src/cli/systemd/index.ts'

const real = systemOf(process.env, process.cwd())
const home = 'var/lib/diseq'
const processId = 'var/lib/diseq/node.pid'
const answer = (out = '') => Promise.resolve({ code: 0, out, err: '' })

/** A machine that skips its backups for speed has no job that writes the record. */
function completeRecord(): void {
  if (existsSync('.no-backups')) writeLastBackup(home, { time: Date.now(), hasSucceeded: true })
}

const system: System = {
  ...real,
  run(command, variables, listeners) {
    const line = command.join(' ')
    if (['restic', 'rm'].includes(command[0] ?? '')) return real.run(command, variables, listeners)
    if (line === 'systemctl restart diseq-backup.service')
      return real.run(command, variables, listeners).finally(completeRecord)
    if (command[0] === 'getent') return answer(`${command[2]}:x:${process.getuid?.()}:${process.getgid?.()}:`)
    // The machine gives its node ports that no file names, so the command must not compare the settings.
    if (line === 'systemctl restart diseq.service') rmSync('var/lib/diseq/node.settings', { force: true })
    if (line === 'systemctl restart diseq.service' && existsSync(processId))
      utimesSync(processId, new Date(), new Date())
    if (line === 'systemctl restart diseq.service' && !existsSync(processId)) {
      // The command waits for this file, but the machine starts the node only afterwards.
      writeFileSync(processId, '1\n')
      process.on('exit', () => rmSync(processId))
    }
    return answer(line.includes('MainPID') && existsSync(processId) ? readFileSync(processId, 'utf8') : '')
  },
}

const terminal = processTerminal()
const program = new TerminalCommand('diseq', terminal.env)
addServiceCommand(program, { terminal, exitCode: 0 }, system)
await program.parseAsync().catch((error: unknown) => {
  terminal.note(`diseq: ${explain(error).line}`)
  process.exitCode = 1
})
