// `diseq follow --light`: follows the chain as a light client, verifying each block from untrusted nodes.
import { existsSync } from 'node:fs'
import { senderTrustOf } from '../../../home/senders.ts'
import { readTextFile } from '../../../home/text.ts'
import { ForkError, LightClient } from '../../../light/index.ts'
import {
  checkpointAt,
  isOutgrown,
  type NamespaceBlock,
  type ProvenHeader,
  type Trust,
  type TrustedBlock,
  trustCheckpoint,
  trustedBlockOf,
} from '../../../proofs/index.ts'
import { replaceFileSync } from '../../../storage/whole-file.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatClock, formatNamespace, formatText, plural } from '../../format.ts'
import { outgrownWarning, readTrust } from '../../genesis-trust.ts'
import type { SenderFilter } from '../../senders.ts'
import type { Terminal } from '../../terminal.ts'

interface LightFollowOptions {
  readonly nodes: readonly string[]
  readonly genesis: string
  /** Checkpoint file to resume from; updated as blocks are verified. */
  readonly checkpoint?: string
  readonly evidence: string
  readonly namespace?: string
  readonly filter: SenderFilter
  /** The first height to print. Earlier blocks are still verified. */
  readonly from: number
  /** The earliest block time to print. */
  readonly since: number
  /** The last height to follow. */
  readonly to: number
  /** Number of blocks to print, or of messages if a namespace is given. */
  readonly count: number
  readonly json: boolean
  readonly signal: AbortSignal
  readonly terminal: Terminal
}

const saveEveryMs = 1_000
/** Rate limit for repeated errors: an offline node fails every second. */
const reportAgainMs = 60_000

export async function followLight(options: LightFollowOptions): Promise<void> {
  const { genesis, nodes, checkpoint, evidence, signal, terminal } = options
  const { trust, start } = loadStartingPoint(readTrust(genesis), checkpoint)
  if ((start?.height ?? trust.checkpoint?.height ?? 0) >= options.to) return
  /** When each failure was last reported, keyed by node and error code. */
  const reportedAt = new Map<string, number>()
  const light = new LightClient({
    trust,
    nodes,
    onFailure: (error) => {
      // With a single node, the command fails with this same error.
      if (error.code === 'other-chain' && nodes.length === 1) return
      const key = `${error.node} ${error.code}`
      if (performance.now() - (reportedAt.get(key) ?? -reportAgainMs) < reportAgainMs) return
      reportedAt.set(key, performance.now())
      terminal.note(`diseq: ${formatText(error.message)}`)
    },
    ...(start === undefined ? {} : { checkpoint: start }),
  })
  const blocks =
    options.namespace === undefined
      ? light.followHeaders(signal)
      : light.followNamespace(options.namespace, signal)
  /** The latest block that is not yet in the checkpoint file. */
  let unsaved: ProvenHeader | undefined
  let savedAt = 0
  let isFirst = true
  const save = () => {
    if (checkpoint !== undefined && unsaved !== undefined) saveCheckpoint(checkpoint, unsaved, light.trust)
    unsaved = undefined
    savedAt = performance.now()
  }
  try {
    let left = options.count
    for await (const block of blocks) {
      // Warn only on the first block: a client that follows each change as it happens is safe from long-range attacks.
      if (isFirst && light.trust.sets.length > trust.sets.length && isOutgrown(light.trust))
        terminal.note(`diseq: ${outgrownWarning}`)
      isFirst = false
      const lines =
        block.header.height < options.from || block.header.time < options.since
          ? []
          : linesOf(block, trust, options)
      for (const line of lines.slice(0, left)) terminal.print(line)
      left -= lines.length
      // A partly printed block is repeated by the next run.
      if (left >= 0) unsaved = block
      // Each save costs an fsync, so saves are throttled for blocks without output.
      if (lines.length > 0 || performance.now() - savedAt > saveEveryMs) save()
      if (left <= 0 || block.header.height >= options.to) return
    }
  } catch (error) {
    if (!(error instanceof ForkError)) throw error
    replaceFileSync(evidence, `${JSON.stringify(error.evidence)}\n`)
    throw new Failure(`${error.message}: ${evidence} (inspect it with "diseq verify"); stopped following`)
  } finally {
    save()
  }
}

function linesOf(
  block: ProvenHeader | NamespaceBlock,
  { genesis }: Trust,
  { json, namespace, filter }: LightFollowOptions,
): string[] {
  const { id, header } = block
  const { height, time } = header
  if (!('messages' in block)) {
    const { messageCount, namespaceCount, stateHeight, stateRoot } = header
    if (json)
      return [JSON.stringify({ height, id, time, messageCount, namespaceCount, stateHeight, stateRoot })]
    return [`${formatClock(time)}  ${height}  ${id}  ${plural(messageCount, 'message')}`]
  }
  return block.messages.flatMap(({ index, id: messageId, message }) => {
    const shown = filter.show(senderTrustOf(genesis.hash), message, height)
    if (shown === undefined) return []
    if (!json)
      return `${formatClock(time)}  ${height}/${index}${formatNamespace(namespace)}  ${shown.columns}`
    const data = Buffer.from(message.data).toString('base64')
    return JSON.stringify({ height, time, index, id: messageId, ...message, data, ...shown.fields })
  })
}

interface StartingPoint {
  readonly trust: Trust
  readonly start?: TrustedBlock
}

/** The stored checkpoint, or genesis if there is none yet. Files from earlier releases contain only the block. */
function loadStartingPoint(trust: Trust, path: string | undefined): StartingPoint {
  if (path === undefined || !existsSync(path)) return { trust }
  const text = readTextFile(path)
  const whole = trustCheckpoint({ trust, checkpoint: text })
  if (whole.ok) return { trust: whole.trust }
  if (whole.reason === 'other-chain')
    throw new UsageError(
      `${path}: this checkpoint and the genesis file belong to different chains; delete it to start over`,
    )
  const { height, id, time, genesisHash } = checkpointFields(text)
  const isWhole = [height, time].every((number) => Number.isSafeInteger(number) && Number(number) >= 0)
  if (!isWhole || height === undefined || time === undefined || !/^[0-9a-f]{64}$/.test(id ?? ''))
    throw new UsageError(`${path}: not a checkpoint from "diseq checkpoint"; delete it to start from genesis`)
  const block = { height, id: id as TrustedBlock['id'], time }
  return { trust, start: genesisHash === undefined ? block : { ...block, genesisHash } }
}

/** Has no fields if the text is not a JSON object, such as an empty file. */
function checkpointFields(text: string): Partial<TrustedBlock> {
  try {
    return (JSON.parse(text) ?? {}) as Partial<TrustedBlock>
  } catch {
    return {}
  }
}

function saveCheckpoint(path: string, block: ProvenHeader, trust: Trust): void {
  const checkpoint = checkpointAt(trust, trustedBlockOf(trust, block))
  replaceFileSync(path, `${JSON.stringify(checkpoint)}\n`)
}
