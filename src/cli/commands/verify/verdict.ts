// Formats the result of proof verification: the proven fact, its signers, height and time.
import { type SenderVerdict, verifySignedMessage } from '../../../client/index.ts'
import { senderTrustOf } from '../../../state/home/senders.ts'
import {
  asSpans,
  type FinalBlockHeader,
  type Proven as OfAnyType,
  type ProvenSpans,
  type Trust,
} from '../../../proofs/index.ts'
import type { ProvenSelection } from '../../../proofs/runs.ts'
import type { Message } from '../../../core/types/index.ts'
import { formatData, formatNamespace, formatText, formatTime, plural, table } from '../../format.ts'
import { senderColumns, senderFields, senderRows } from '../../senders.ts'

type Proven = OfAnyType | ProvenSpans | ProvenSelection

/** Maximum number of a namespace's messages to list. `--json` lists all. */
const listedMax = 20

/** Human-readable output. */
export function verdictLines(proven: Proven, trust: Trust): string[] {
  switch (proven.kind) {
    case 'finality': {
      const { id, message, index, block, trie } = proven
      const position = `message ${index} of ${block.header.messageCount} in block ${block.header.height}`
      const rows: [string, string][] = [
        ['proven', `the message is final: ${position}`],
        ['message', id],
        ['data', formatData(message.data)],
      ]
      if (message.namespace !== undefined) rows.push(['namespace', formatText(message.namespace)])
      rows.push(...blockRows(block, trust))
      if (trie !== undefined)
        rows.push(['trie', `contains its data after block ${trie.block.header.stateHeight}`])
      rows.push(...senderRows(senderOf(trust, message, block.header.height)))
      return [table(rows)]
    }
    case 'namespace':
    case 'spans':
      return messageLines(asSpans(proven), trust)
    case 'selection':
      return messageLines(proven, trust)
    case 'trie':
    case 'trieRange': {
      const { key, data, block } = proven
      const where =
        proven.kind === 'trie'
          ? `the trie after block ${block.header.stateHeight}`
          : `blocks ${proven.from} to ${proven.to}`
      const rows: [string, string][] = [
        ['proven', `the key is ${data === undefined ? 'not ' : ''}in ${where}`],
        ['key', key],
      ]
      if (data !== undefined) rows.push(['data', formatData(data)])
      return [table([...rows, ...blockRows(block, trust)])]
    }
    case 'headers': {
      const from = proven.headers[0]?.header.height ?? 0
      const what = `blocks ${from} to ${proven.block.header.height} are final and form a chain`
      return [table([['proven', what], ...blockRows(proven.block, trust)])]
    }
    case 'receipt': {
      const { node, validator, ids, time, finalHeight } = proven
      const whose = validator === undefined ? '' : ` (of ${nameOf(validator, trust)})`
      return [
        table([
          ['proven', `the node accepted ${plural(ids.length, 'message')}; this does not prove finality`],
          ['node', `${node}${whose}`],
          ['at', `${formatTime(time)} by its clock, at final height ${finalHeight}`],
        ]),
        ...ids.slice(0, listedMax).map((id) => `  ${id}`),
      ]
    }
    case 'evidence': {
      const { validator, height, conflict } = proven
      return [
        table([
          ['proven', `${nameOf(validator, trust)} double-signed`],
          ['at height', String(height)],
          ['what', `conflicting ${conflict.replaceAll('-', ' ')}`],
        ]),
      ]
    }
    case 'sets': {
      const rows = proven.sets.map(({ from, set, powers, thresholds }): [string, string] => {
        const members = powers.flatMap((power, index) => (power > 0 ? [index] : []))
        const names = members.map((index) => nameOf(index, proven.trust, from)).join(', ')
        return [`from ${from}`, `set ${set.number}: ${names}; quorum ${thresholds.quorum}`]
      })
      const what = `${plural(proven.sets.length, 'change')} to the validator set, each finalized by the previous set`
      return [table([['proven', what], ...rows])]
    }
    case 'fork': {
      const { first, second, signersOfBoth } = proven
      const { height } = first.header
      const names = signersOfBoth.map((validator) => nameOf(validator, trust, height)).join(', ')
      return [
        table([
          ['proven', `fork: two blocks are final at height ${height}`],
          ['signed both', names === '' ? 'nobody' : names],
          ['first', `${first.id}, final in view ${first.finality.view}`],
          ['second', `${second.id}, final in view ${second.finality.view}`],
        ]),
      ]
    }
  }
}

function messageLines(proven: ProvenSpans | ProvenSelection, trust: Trust): string[] {
  const { headers, blocks } = proven
  const isSelection = proven.kind === 'selection'
  const messages = blocks.flatMap(({ height, messages }) => messages.map((each) => ({ ...each, height })))
  const from = headers[0]?.header.height ?? 0
  const to = proven.block.header.height
  const where = from === to ? `block ${to}` : `blocks ${from} to ${to}`
  const what = messages.length === 0 ? 'nothing' : `${plural(messages.length, 'message')}, none missing`
  const rows: [string, string][] = [
    ['proven', `${where}: ${what} in ${isSelection ? 'these namespaces' : 'this namespace'}`],
    isSelection
      ? ['namespaces', formatText(JSON.stringify(proven.namespaces))]
      : ['namespace', formatText(proven.namespace)],
    ['period', `${formatTime((headers[0] ?? proven.block).header.time)} to ${formatTime(proven.block.time)}`],
    ...blockRows(proven.block, trust),
  ]
  const listed = messages
    .slice(0, listedMax)
    .map(
      ({ height, index, id, message }) =>
        `  ${height}/${index}${isSelection ? formatNamespace(message.namespace) : ''}  ${id}  ${formatData(message.data)}${senderColumns(senderOf(trust, message, height))}`,
    )
  const rest = messages.length - listed.length
  return [table(rows), ...listed, ...(rest > 0 ? [`  and ${rest} more (--json lists all)`] : [])]
}

/** Machine-readable output, with bytes in hex. */
export function verdictJson(proven: Proven, trust: Trust): string {
  const { trust: _, ...result } = { trust: undefined, ...proven }
  return JSON.stringify({ ok: true, ...result, ...withSenders(proven, trust) }, (_, value: unknown) =>
    value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value,
  )
}

/** The result's fields, with `sender` and `content` added next to each signed `message`. */
function withSenders(proven: Proven, trust: Trust): object {
  const fieldsOf = (message: Message, height: number) => senderFields(senderOf(trust, message, height), 'hex')
  if (proven.kind === 'finality') return fieldsOf(proven.message, proven.block.header.height)
  if (proven.kind !== 'namespace' && proven.kind !== 'spans' && proven.kind !== 'selection') return {}
  const blocks = proven.blocks.map((block) => {
    const { height } = 'header' in block ? block.header : block
    return {
      ...block,
      messages: block.messages.map((each) => ({ ...each, ...fieldsOf(each.message, height) })),
    }
  })
  return { blocks }
}

function senderOf({ genesis }: Trust, message: Message, height: number): SenderVerdict {
  return verifySignedMessage({ trust: senderTrustOf(genesis.hash), message, height })
}

function blockRows(block: FinalBlockHeader, trust: Trust): [string, string][] {
  const { id, header, time, finality } = block
  const { genesis } = trust
  const names = finality.signers.map((validator) => nameOf(validator, trust, header.height)).join(', ')
  const { powerTotal, quorum } = knownAt(trust, header.height).thresholds
  const { deltaMs } = genesis
  const { liarsNeeded } = finality
  const rest: [string, string][] =
    liarsNeeded === undefined
      ? []
      : [
          [
            'rests on',
            `delays of at most ${deltaMs} ms between honest validators; a conflicting final block would prove that voting power ${liarsNeeded} double-signed`,
          ],
        ]
  return [
    ['chain', `${genesis.chainId} (genesis ${genesis.hash})`],
    ['block', `${header.height}, ${id}`],
    ['time', `${formatTime(time)} (${time})`],
    ['finalized by', `${names}: ${finality.power} of ${powerTotal} voting power (quorum ${quorum})`],
    ['assumes', assumptionOf(block, trust)],
    ...rest,
  ]
}

/** What ties a block to the anchor (protocol R1), if hash links do not. */
function assumptionOf({ header: { height }, isUntied }: FinalBlockHeader, { checkpoint }: Trust): string {
  if (height === checkpoint?.height) return 'nothing but the checkpoint: this is its block'
  if (isUntied)
    return `that the checkpoint's validators signed no other history: no hash links tie this block to the checkpoint at block ${checkpoint?.height}`
  const anchor = checkpoint === undefined ? 'genesis' : `the checkpoint at block ${checkpoint.height}`
  return `that no quorum of a validator set since ${anchor}, present or former, signed another history`
}

/** A validator's name and voting power at a height; by default the latest known. */
function nameOf(validator: number, trust: Trust, height = Number.POSITIVE_INFINITY): string {
  const { name = '', power = 0 } = knownAt(trust, height).set.validators[validator] ?? {}
  return `${name === '' ? `validator ${validator}` : formatText(name)} (${power})`
}

function knownAt({ sets }: Trust, height: number): Pick<Trust['sets'][number], 'set' | 'thresholds'> {
  const known = sets.findLast(({ from }) => from <= height)
  if (known === undefined) throw new RangeError(`no trusted validator set for height ${height}`)
  return known
}
