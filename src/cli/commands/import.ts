// `diseq import`: sends each row of a file once and in order, however often it is interrupted and run again.
import { type Command, InvalidArgumentError, Option } from 'commander'
import { Client } from '../../client/index.ts'
import { requirePrivateKey } from '../../state/home/privacy.ts'
import { readSenderKey } from '../../state/home/senders.ts'
import { type Trust, trustGenesis } from '../../proofs/index.ts'
import { behindLinks } from '../../state/storage/whole-file.ts'
import { addNode, type CommonOptions, type Context, defaultNode, newCommand } from '../command.ts'
import { confirm } from '../confirm.ts'
import { exitCodes, Failure, UsageError } from '../errors.ts'
import { formatCount, formatText } from '../format.ts'
import { readTrust } from '../genesis-trust.ts'
import { addHomeOfNode } from '../home-node.ts'
import { progressLine } from '../progress-line.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { wasSent } from './import/earlier-import.ts'
import { repeatedNameIn } from './import/headers.ts'
import { formats, type LayoutOptions, settled } from './import/layout.ts'
import { Nodes } from './import/nodes.ts'
import { marksOf, noncesOf, randomNonces } from './import/nonces.ts'
import { heldBackFailure, type Plan, plannedRowsOf, planOf, startsOf } from './import/plan.ts'
import { previewLines, previewOf } from './import/preview.ts'
import { Snapshot } from './import/snapshot.ts'
import { type Destination, RowDigest, readState, type State, StateFile } from './import/state.ts'
import { completed, type Survey } from './import/survey.ts'
import { transfer } from './import/transfer.ts'
import { requireNamespace } from './send/message-input.ts'

interface Options extends CommonOptions, LayoutOptions {
  readonly node?: string | readonly string[]
  readonly namespace?: string
  readonly complete?: true
  readonly dryRun?: true
  readonly yes?: true
  readonly sign?: string
  readonly genesis?: string
  readonly state?: string
  readonly again?: true
}

/** How far back a signed import without a state is looked for. Each possible expiry costs a signature for each nonce. */
const searchedBlocks = 10_000_000

export function addImportCommand(program: Command, context: Context): void {
  const description =
    'send each row of a file once and in order; run it again to resume, or to send appended rows'
  addHomeOfNode(newCommand(program, 'import', description))
    .argument('<file>', 'CSV, TSV, a JSON array, JSON Lines, or lines of text')
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover',
      addNode,
    )
    .option('--namespace <name>', 'namespace of the messages: 1 to 64 bytes')
    .addOption(
      new Option(
        '--format <format>',
        'required unless the name ends in .csv, .tsv, .json (an array), .jsonl, .ndjson or .txt (lines); tsv has no quoting',
      ).choices(formats),
    )
    .option(
      '--delimiter <character>',
      'the character between the columns, or "tab" (default: the one in the first row)',
      delimiterOption,
    )
    .option('--header', 'the first row names the columns, although it looks like data')
    .addOption(
      new Option('--columns <names>', 'the columns of a table without a header, separated by commas')
        .argParser(columnsOption)
        .conflicts('header'),
    )
    .option(
      '--encoding <name>',
      'the encoding of a file without a byte order mark, such as windows-1252 (default: utf-8)',
      encodingOption,
    )
    .option('--complete', 'the file is completely written, so send a last row that has no line end')
    .option('--dry-run', 'check the file and show what would be sent, without contacting a node')
    .option('--yes', 'do not ask before a new import at a terminal')
    .option('--sign <file>', 'sign each row with this key ("diseq sender-key"); requires --namespace')
    .option(
      '--genesis <file>',
      "verify finality against this trusted genesis file (default: the home's, or without --sign the node's)",
    )
    .option('--state <file>', "where to keep the import's state (default: FILE.diseq-import)")
    .option('--again', 'if there is no state file, send the rows even if an earlier import has sent the same')
    .action((path: string, options: Options) => importFile(path, options, context.terminal))
}

function delimiterOption(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t'
  if (/^[^"\r\n]$/u.test(text)) return text
  throw new InvalidArgumentError('Expected one character, or "tab".')
}

function columnsOption(text: string): string[] {
  const names = text.split(',').map((name) => name.trim())
  if (names.every((name) => name === '') || repeatedNameIn(names) !== undefined)
    throw new InvalidArgumentError('Expected distinct names, separated by commas.')
  return names
}

function encodingOption(label: string): string {
  try {
    return new TextDecoder(label).encoding
  } catch {
    throw new InvalidArgumentError('Expected an encoding such as windows-1252, shift_jis or utf-16le.')
  }
}

async function importFile(path: string, options: Options, terminal: Terminal): Promise<void> {
  requireNamespace(options.namespace)
  if (options.sign !== undefined && options.genesis === undefined)
    throw new UsageError('--sign requires --genesis, because a signature is valid on only one chain')
  if (options.sign !== undefined && options.namespace === undefined)
    throw new UsageError('--sign requires --namespace, because only there can the absence of a row be proven')
  const file = await Snapshot.open(path)
  const statePath = options.state ?? `${behindLinks(path)}.diseq-import`
  let stateFile: StateFile | undefined
  try {
    if (!options.dryRun) stateFile = await StateFile.open(statePath)
    const show = progressLine(terminal, { hasBar: true })
    const onRow = () => show('checking', file.offset, file.sizeBytes)
    const stored = readState(statePath)
    const mayAsk =
      stored === undefined && terminal.isInteractive && !(options.dryRun || options.yes || options.json)
    const plan = await planOf(file, { path: statePath, stored }, { ...options, mayAsk }, onRow)
    let survey = options.complete ? completed(plan.survey, path) : plan.survey
    if (stateFile === undefined) {
      const lines = options.json ? [JSON.stringify(previewOf(plan, survey))] : previewLines(plan, survey)
      for (const line of lines) terminal.print(line)
    } else {
      if (mayAsk) survey = await confirmed(plan, survey, options, terminal)
      if (survey.rows > 0) await send(plan, survey, stateFile, options, terminal)
    }
    if (survey.open !== undefined) throw heldBackFailure(survey.open, path)
  } finally {
    await stateFile?.close()
    await file.close()
  }
}

/** Shows a new import and asks. The answer also covers the table's doubts, and a last row without a line end.
 *  @throws Failure unless it is yes. */
async function confirmed(plan: Plan, survey: Survey, options: Options, terminal: Terminal): Promise<Survey> {
  const { open } = survey
  const shown = open?.problem === undefined ? completed(survey, plan.file.path) : survey
  for (const line of previewLines(plan, shown)) terminal.note(line)
  const doubts = plan.table?.doubts ?? []
  for (const { cause } of doubts)
    terminal.note(`Warning: ${formatText(cause)}. Answer yes only if the columns and the rows are right.`)
  if (open !== undefined)
    terminal.note(
      `Line ${open.line} has no line end${open.problem === undefined ? '. Answer yes only if the last row is whole.' : ' and is not a valid row, so it is held back.'}`,
    )
  const target =
    options.namespace === undefined
      ? 'without a namespace'
      : `to the namespace ${formatText(JSON.stringify(options.namespace))}`
  if (await confirm(terminal, [`Send ${rowsText(shown.rows)} ${target}? This cannot be undone.`]))
    return shown
  throw new Failure(['nothing was sent', ...doubts.map(({ remedy }) => remedy)].join('; '))
}

async function send(
  plan: Plan,
  survey: Survey,
  stateFile: StateFile,
  options: Options,
  terminal: Terminal,
): Promise<void> {
  const { stored } = plan
  const { namespace } = options
  const sender = options.sign === undefined ? undefined : readSenderKey(options.sign)
  if (options.sign !== undefined) requirePrivateKey(options.sign)
  const show = progressLine(terminal, { hasBar: true })
  const urls = [options.node ?? defaultNode(terminal.env)].flat()
  const trust = options.genesis === undefined ? await trustOfNodes(urls) : readTrust(options.genesis)
  const destination = {
    genesisHash: trust.genesis.hash,
    namespace: namespace ?? null,
    sender: sender?.publicKey ?? null,
  }
  if (stored !== undefined) stateFile.requireSame(stored, destination)
  const nodes = new Nodes({ nodes: urls, trust, namespace, sender, onOverQuota: quotaNote(terminal) })
  const endNotes = reportUnready(urls, terminal)
  let finalRows = stored?.final.rows ?? 0
  const tally = () => `${formatCount(finalRows)} of ${formatCount(survey.rows)} rows are known to be final`
  let isRunning = true
  terminal.exitOnSignal?.()
  terminal.onExit?.(() => {
    if (!isRunning) return undefined
    terminal.note(`diseq: interrupted; ${tally()}. Run the same command again to continue.`)
    return exitCodes.failed
  })
  try {
    const start = await startOf({ nodes, plan, survey, destination, isAgain: options.again === true })
    const task = `importing ${rowsText(survey.rows)}`
    show(task, finalRows, survey.rows)
    const end = await transfer(plannedRowsOf(plan, survey), start, {
      chain: nodes,
      save: (state) => stateFile.write(state),
      onProgress: (rows) => {
        finalRows = rows
        show(task, rows, survey.rows)
      },
      onExpired: (rows) => terminal.note(`Signing ${rowsText(rows)} again, after proof that they expired.`),
    }).catch((error: unknown) => {
      if (!(error instanceof Failure)) terminal.note(`${tally()}. It is safe to run the same command again.`)
      throw error
    })
    const result = {
      rows: end.final.rows,
      newRows: end.final.rows - start.final.rows,
      height: end.anchor.height,
    }
    terminal.print(
      options.json
        ? JSON.stringify(result)
        : `${rowsText(result.rows)} final, ${formatCount(result.newRows)} of them new, up to block ${result.height}.`,
    )
  } finally {
    isRunning = false
    endNotes()
  }
}

/** Makes the checks that need a node, and returns the state to start from. @throws UsageError, Failure */
async function startOf(given: {
  readonly nodes: Nodes
  readonly plan: Plan
  readonly survey: Survey
  readonly destination: Destination
  readonly isAgain: boolean
}): Promise<State> {
  const { nodes, plan, survey, destination, isAgain } = given
  const { stored } = plan
  const { path } = plan.file
  const isSigned = destination.sender !== null
  const anchor = await nodes.latest(stored?.anchor ?? (await nodes.blockAt(0)))
  if (survey.largest !== undefined) {
    const { text, line } = survey.largest.row
    const excessBytes = nodes.excessBytesOf(await nodes.messageOf(text, 1, isSigned ? 1 : undefined))
    if (excessBytes > 0)
      throw new UsageError(
        `${path}, line ${line}: the row is too large for a message on this chain, by ${formatCount(excessBytes)} bytes`,
      )
  }
  const layout = settled(plan.layout)
  if (stored !== undefined) return stored.layout === undefined ? stored : { ...stored, layout }
  const range = { from: Math.max(1, anchor.height - searchedBlocks), to: anchor.height }
  let isCopy = false
  for (const mark of marksOf(await startsOf(plan)))
    isCopy ||= await wasSent(nodes, { ...mark, isSigned }, range)
  // Nobody can tell a copy from new events with the same content, so the user must say which.
  if (isCopy && !isAgain)
    throw new Failure(
      `${path} begins with the same rows as an earlier import; to continue that one, name its state file with --state; if all rows are new events, pass --again`,
    )
  // Random nonces are only for a copy, because a run without the state then recognizes the original instead.
  const nonces = isCopy ? randomNonces() : noncesOf(survey.start.map(({ text }) => text))
  return { ...destination, layout, ...nonces, anchor, final: new RowDigest().prefix() }
}

/** The state file pins the genesis hash, so only the first run takes a node's word for it. */
async function trustOfNodes(nodes: readonly string[]): Promise<Trust> {
  const trust = trustGenesis(JSON.stringify(await new Client({ nodes }).genesis()))
  if (!trust.ok) throw new Failure(`the node's genesis file is invalid: ${trust.reason}`)
  return trust.value
}

function quotaNote(terminal: Terminal): (error: Error) => void {
  let isTold = false
  return ({ message }) => {
    if (!isTold) terminal.note(`${formatText(message)} Continuing as the quota refills.`)
    isTold = true
  }
}

function rowsText(count: number): string {
  return `${formatCount(count)} ${count === 1 ? 'row' : 'rows'}`
}
