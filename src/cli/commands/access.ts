// `diseq access`: shows who can read or write through a node, and edits its allowlist and denylist.
import type { Command } from 'commander'
import type { AccessView, EntryView } from '../../node/process/api/access-view.ts'
import { type CommonOptions, type Context, homeOption, newCommand, nodeOption } from '../command.ts'
import { Failure, UsageError } from '../errors.ts'
import { until } from '../file-edits.ts'
import { formatText } from '../format.ts'
import { requireHome } from '../home-folder.ts'
import { askNodeOfHome } from '../home-node.ts'
import { ownerOption, releaseHeld } from '../owners.ts'
import { allowance } from './access/allow.ts'
import { type EditOptions, runEdit } from './access/edits.ts'
import { accessReport } from './access/report.ts'
import { denial, removal } from './access/revoke.ts'
import { currentView, type Place, runningView, storedNote } from './access/view.ts'

type Options = CommonOptions & Place

export function addAccessCommand(program: Command, context: Context): void {
  const access = program
    .command('access')
    .description('show who can read or write through a node, and deny or allow peers')
  const command = (name: string, text: string) =>
    askNodeOfHome(newCommand(access, name, text, { isDefault: name === 'list' }))
      .addOption(homeOption())
      .addOption(nodeOption())
  command(
    'list',
    'list validators, peers and accounts, with their rights, owners and last addresses (the default)',
  ).action(async (options: Options) => {
    requireHome(options.home)
    const { view, isRunning } = await currentView(options)
    context.terminal.print(options.json ? JSON.stringify(view) : accessReport(view))
    if (!isRunning) context.terminal.note(storedNote(options.home))
  })
  const edit = (name: string, editOf: typeof denial, text: string) =>
    command(name, text)
      .argument('<peers...>', 'peer ids, or names that "diseq access" shows')
      .action((words: string[], options: EditOptions) =>
        runEdit((situation) => editOf(words, situation), options, context),
      )
  edit(
    'deny',
    denial,
    "disconnect and refuse peers at once, with the nodes and accounts that they own; a validator's name also denies its later keys, and an id only that key",
  )
  edit('allow', allowance, 'take peers off the denylist, or put them on the allowlist').addOption(
    ownerOption(),
  )
  edit('remove', removal, 'take peers off the allowlist')
  command('confirm', 'admit the peers, tokens and anonymous rights of a restored backup or snapshot')
    .argument('[entries...]', 'peer ids and names of accounts (default: all)')
    .action((words: string[], options: Options) => confirm(words, options, context))
}

async function confirm(words: readonly string[], options: Options, { terminal }: Context): Promise<void> {
  requireHome(options.home)
  const { view, isRunning } = await currentView(options)
  const entries =
    words.length === 0 ? view.restored : [...new Set(words.flatMap((word) => entriesNamed(word, view)))]
  releaseHeld(options.home, words.length === 0 ? 'all' : entries)
  const isNamed = ({ kind, id }: EntryView) => entries.some((entry) => entry.kind === kind && entry.id === id)
  if (isRunning && !(await until(async () => !(await runningView(options)).restored.some(isNamed))))
    throw new Failure('the node has not applied the confirmation; "diseq status" says why')
  if (options.json) return terminal.print(JSON.stringify({ confirmed: entries }))
  for (const { kind, id } of entries) terminal.print(formatText(`Confirmed ${kind} ${id}.`))
  if (entries.length === 0) terminal.print('No entry needs a confirmation.')
  if (!isRunning) terminal.note(storedNote(options.home))
}

function entriesNamed(word: string, { restored }: AccessView): EntryView[] {
  const named = restored.filter(({ id }) => id === word.trim())
  if (named.length > 0) return named
  throw new UsageError(
    `nothing was changed, because "diseq access" shows no entry ${word} from a backup or snapshot`,
  )
}
