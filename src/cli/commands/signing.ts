// `diseq signing`: manages double-sign protection. Lets a stopped validator resume signing after its signing record
// was lost or its key was used elsewhere. `export`, `import` and `start-over` remain for existing scripts; `diseq
// move` moves the record automatically.
import { type Command, Option } from 'commander'
import { waitingPeerId } from '../../home/key-rotation.ts'
import { readSentFile } from '../../home/sent-json.ts'
import { type OpenedRecord, withSigningRecord } from '../../home/signing-file.ts'
import { isThere } from '../../home/text.ts'
import { type CommonOptions, type Context, homeOption, integerOption, newCommand } from '../command.ts'
import { confirm } from '../confirm.ts'
import { Failure, UsageError } from '../errors.ts'
import { shellWord } from '../format.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly now?: true
  readonly yes?: true
  readonly from?: number
}

type Change = (opened: OpenedRecord) => Promise<void>

export function addSigningCommand(program: Command, context: Context): void {
  const signing = program
    .command('signing')
    .description("manage a validator's signing record (double-sign protection)")
  newCommand(signing, 'resume', 'resume signing after the record was lost or the key was used elsewhere')
    .addOption(homeOption())
    .option('--now', 'proceed with only the connected validators; use only if "diseq status" advises it')
    .option('--yes', 'skip the confirmation prompts of --now')
    .addOption(fromOption())
    .action((options: Options) => resume(options, context))
  const old = { hidden: true }
  newCommand(signing, 'export', 'print the signing record, and disable signing in this home', old)
    .addOption(homeOption())
    .action((options: Options) => exportRecord(options, context))
  newCommand(signing, 'import', 'import a signing record, and resume signing', old)
    .argument('<file>', 'output of "diseq signing export"')
    .addOption(homeOption())
    .addOption(fromOption())
    .action((file: string, options: Options) => importRecord(file, options, context))
  newCommand(signing, 'start-over', 'same as resume', old)
    .addOption(homeOption())
    .addOption(fromOption())
    .action((options: Options) => change(options, context, (opened) => startRecovery(opened, options)))
}

/** Kept for scripts written for earlier releases, mainly for cases where no peer can report the height
 *  (`Gap.unsignedFrom`). */
function fromOption(): Option {
  const read = integerOption({ min: 1, max: Number.MAX_SAFE_INTEGER })
  return new Option('--from <height>', 'the key has never signed at or above this height')
    .argParser(read)
    .hideHelp()
}

async function exportRecord({ home }: Options, { terminal }: Context): Promise<void> {
  const text = await withSigningRecord(home, async ({ record, databaseNumber, problem }) => {
    // The next home must know that the key may have made signatures that this record lacks.
    if (record.halted === 'used-elsewhere' || problem !== undefined)
      await record.startRecovery(databaseNumber)
    // Halt before printing the record: from then on, the key may be in use elsewhere.
    await record.halt('exported')
    return record.exportRecord()
  })
  // Always JSON, because the record is imported elsewhere.
  terminal.print(text.trimEnd())
  terminal.note(
    `Never start this node again once its record and keys are in use elsewhere: it would double-sign. It now refuses to start. If the record ends up unused, run "diseq signing resume --home ${shellWord(home)}".`,
  )
}

async function importRecord(file: string, options: Options, context: Context): Promise<void> {
  if (!isThere(file)) throw new UsageError(`${file}: no such file`)
  const text = readSentFile(file, 'signing-record')
  await change(options, context, async (opened) => {
    const { record, databaseNumber } = opened
    try {
      await record.importRecord(text, databaseNumber)
    } catch (error) {
      const { code, message } = error as { code?: unknown; message?: string }
      throw code === 'record-unreadable' ? new UsageError(`${file}: ${message}`) : error
    }
    if (record.gap !== undefined && options.from !== undefined) await startRecovery(opened, options)
  })
}

async function resume(options: Options, context: Context): Promise<void> {
  const { now = false, yes } = options
  const questions = [
    "Are you sure that no other process is using this validator's key?",
    'Are you sure that the disconnected validators will never return, or have no later block?',
  ]
  if (now && yes !== true && !(await confirm(context.terminal, questions)))
    throw new Failure('nothing was changed')
  await change(options, context, async (opened) => {
    const { record, problem } = opened
    // Resuming in the home that exported the record means that the export was never used.
    if (record.halted === 'exported' && problem === undefined && !now)
      return record.importRecord(record.exportRecord())
    // Recover even if the record looks intact: so does a stale copy, or a record whose first height the chain cannot
    // reach.
    return startRecovery(opened, options)
  })
}

function startRecovery({ record, databaseNumber }: OpenedRecord, { now, from }: Options): Promise<void> {
  return record.startRecovery(databaseNumber, { isDecided: now === true, unsignedFrom: from })
}

async function change({ home, json }: Options, { terminal }: Context, action: Change): Promise<void> {
  const signFrom = await withSigningRecord(
    home,
    async (opened) => {
      await action(opened)
      return opened.record.gap === undefined ? opened.record.first : null
    },
    { replacesDamaged: true },
  )
  if (json) terminal.print(JSON.stringify({ home, signFrom }))
  else if (signFrom !== null) terminal.print(`${home}: signing resumed.`)
  else
    terminal.print(
      `${home}: signing will resume once peers have reported its previous signatures. Check with "diseq status".`,
    )
  // A snapshot from before a rotation has the new keys waiting, and finishing it again gives them an empty record.
  if (waitingPeerId(home) !== undefined)
    terminal.note(
      'Warning: this does not cover the new keys in keys/next. If they may have signed, run "diseq keys --rotate --finish" and then repeat this command, both before you start the node, or they may double-sign.',
    )
}
