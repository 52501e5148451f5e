// `diseq import`: sends each row of a file once and in order, however often it is interrupted and run again.
import { randomInt } from 'node:crypto'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { Client } from '../../client/index.ts'
import { requirePrivateKey } from '../../home/privacy.ts'
import { readSenderKey } from '../../home/senders.ts'
import { type Trust, trustGenesis } from '../../proofs/index.ts'
import { behindLinks } from '../../storage/whole-file.ts'
import { addNode, type CommonOptions, type Context, defaultNode, newCommand } from '../command.ts'
import { exitCodes, Failure, UsageError } from '../errors.ts'
import { formatCount, formatText } from '../format.ts'
import { readTrust } from '../genesis-trust.ts'
import { addHomeOfNode } from '../home-node.ts'
import { progressLine } from '../progress-line.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { wasSent } from './import/earlier-import.ts'
import { Nodes } from './import/nodes.ts'
import { type Format, formatOf, formats, rowsOf } from './import/rows.ts'
import { Snapshot } from './import/snapshot.ts'
import { type Destination, RowDigest, type State, StateFile } from './import/state.ts'
import { type Survey, surveyOf } from './import/survey.ts'
import { timestampOf, transfer } from './import/transfer.ts'
import { requireNamespace } from './send/message-input.ts'

interface Options extends CommonOptions {
  readonly node?: string | readonly string[]
  readonly namespace?: string
  readonly format?: Format
  readonly delimiter?: string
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
    .argument('<file>', 'lines of text, JSON Lines, or CSV with a header')
    .option(
      '--node <url>',
      'URL of a node (default: http://127.0.0.1:8080, or DISEQ_NODE); repeat for failover',
      addNode,
    )
    .option('--namespace <name>', 'namespace of the messages: 1 to 64 bytes')
    .addOption(
      new Option(
        '--format <format>',
        'by default csv for .csv and .tsv, jsonl for .jsonl and .ndjson, and otherwise lines',
      ).choices(formats),
    )
    .option(
      '--delimiter <character>',
      'the character between the columns of CSV, or "tab" (default: the one in the header)',
      delimiterOption,
    )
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

async function importFile(path: string, options: Options, terminal: Terminal): Promise<void> {
  requireNamespace(options.namespace)
  if (options.sign !== undefined && options.genesis === undefined)
    throw new UsageError('--sign requires --genesis, because a signature is valid on only one chain')
  if (options.sign !== undefined && options.namespace === undefined)
    throw new UsageError('--sign requires --namespace, because only there can the absence of a row be proven')
  const file = await Snapshot.open(path)
  try {
    const stateFile = await StateFile.open(options.state ?? `${behindLinks(path)}.diseq-import`)
    await run(file, stateFile, options, terminal).finally(stateFile.close)
  } finally {
    await file.close()
  }
}

async function run(
  file: Snapshot,
  stateFile: StateFile,
  options: Options,
  terminal: Terminal,
): Promise<void> {
  const { path } = file
  const { namespace, delimiter, format = delimiter === undefined ? formatOf(path) : 'csv' } = options
  if (delimiter !== undefined && format !== 'csv') throw new UsageError('--delimiter requires --format csv')
  const read = () => rowsOf(file.read(), path, { format, delimiter })
  const sender = options.sign === undefined ? undefined : readSenderKey(options.sign)
  if (options.sign !== undefined) requirePrivateKey(options.sign)
  const stored = stateFile.read()
  const show = progressLine(terminal, { hasBar: true })
  const onRow = () => show('checking', file.offset, file.sizeBytes)
  const survey = await surveyOf(read(), { path, state: stored, onRow })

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
    const start = await startOf({ nodes, survey, stored, destination, path, isAgain: options.again === true })
    const task = `importing ${rowsText(survey.rows)}`
    show(task, finalRows, survey.rows)
    const end = await transfer(read(), start, {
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
  readonly survey: Survey
  readonly stored: State | undefined
  readonly destination: Destination
  readonly path: string
  readonly isAgain: boolean
}): Promise<State> {
  const { nodes, survey, stored, destination, path, isAgain } = given
  const isSigned = destination.sender !== null
  const anchor = await nodes.latest(stored?.anchor ?? (await nodes.blockAt(0)))
  if (survey.largest !== undefined) {
    const { text, line } = survey.largest
    const excessBytes = nodes.excessBytesOf(await nodes.messageOf(text, 1, isSigned ? 1 : undefined))
    if (excessBytes > 0)
      throw new UsageError(
        `${path}, line ${line}: the row is too large for a message on this chain, by ${formatCount(excessBytes)} bytes`,
      )
  }
  if (stored !== undefined) return stored
  const first = {
    text: survey.first.text,
    timestamps: survey.nonces.map((each) => timestampOf(each, 0)),
    isSigned,
  }
  const range = { from: Math.max(1, anchor.height - searchedBlocks), to: anchor.height }
  // Nobody can tell a copy from new events with the same content, so the user must say which.
  if (!isAgain && (await wasSent(nodes, first, range)))
    throw new Failure(
      `${path} begins with the same rows as an earlier import; to continue that one, name its state file with --state; if all rows are new events, pass --again`,
    )
  const nonce = isAgain ? randomInt(2 ** 32) : (survey.nonces.at(-1) as number)
  return { ...destination, nonce, anchor, final: new RowDigest().prefix() }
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
