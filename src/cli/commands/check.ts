// `diseq check`: verifies a stopped node's database by replaying its chain.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Command } from 'commander'
import type { CheckStage, OnProgress } from '../../node/check/check.ts'
import { checkAccessSettings } from '../../state/home/access-checks.ts'
import { loadSettings } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { exitCodes, lineOf } from '../errors.ts'
import { plural, shellWord } from '../format.ts'
import { requireHome } from '../home-folder.ts'
import { progressLine } from '../progress-line.ts'

/** The same steps that a node takes when it cannot repair damage in place. If the database is a symlink, rename its target. */
function repairHint(home: string): string {
  const { database, damagedDatabase } = homePaths(home)
  return `; a running node repairs most damage by itself. If it does not, stop it, rename the directory ${shellWord(database)} to ${shellWord(damagedDatabase)} and start the node: it will rebuild the database from the readable blocks and fetch the rest from peers`
}

interface Options extends CommonOptions {
  readonly home: string
}

export function addCheckCommand(program: Command, context: Context): void {
  newCommand(program, 'check', 'replay the stored chain and verify every root, certificate and index')
    .addOption(homeOption())
    .action((options: Options) => check(options, context))
}

function progressOn(terminal: Context['terminal'], stages: readonly CheckStage[]): OnProgress {
  const show = progressLine(terminal)
  return async (stage, done, total) => {
    const task = `checking ${stage} (stage ${stages.indexOf(stage) + 1} of ${stages.length})`
    // Lets Ctrl-C through.
    if (show(task, done, total)) await nextTurn()
  }
}

async function check({ home, json }: Options, context: Context): Promise<void> {
  const { terminal } = context
  requireHome(home)
  terminal.exitOnSignal?.()
  const { checkHome, checkStages } = await import('../../node/check/check.ts')
  const { problems, height, unreachedCheckpoint } = await checkHome({
    home,
    onProgress: progressOn(terminal, checkStages),
  })
  try {
    await checkAccessSettings(home, loadSettings({ home, env: {} }))
  } catch (error) {
    // Not a problem of the chain: a copy of a home is often checked where its accounts file is not.
    terminal.note(`The node would not start: ${lineOf(error)}.`)
  }
  if (problems.length > 0) context.exitCode = exitCodes.failed
  if (json) {
    terminal.print(JSON.stringify({ home, height, problems, unreachedCheckpoint }))
    return
  }
  for (const problem of problems) terminal.print(problem)
  if (problems.length === 0) {
    terminal.print(`${home}: OK: verified up to block ${height}.`)
    if (unreachedCheckpoint !== undefined)
      terminal.note(
        `These blocks end before the checkpoint at block ${unreachedCheckpoint}, so nothing ties them to it yet. The node verifies that when it reaches a peer.`,
      )
    return
  }
  // Problems with the signing record or the checkpoint include their own remedy.
  const isDatabaseBad = problems.some((problem) => !/^(signing record|checkpoint): /.test(problem))
  terminal.print(
    `${home}: ${plural(problems.length, 'problem')} up to block ${height}${isDatabaseBad ? repairHint(home) : ''}.`,
  )
}
