// A consumer's position in a namespace (protocol N1), as plain JSON that python/diseq_verify.py reads and writes too.
import { isHexOf, maxNamespaceBytes, setOfGenesis, toBase64 } from '../../core/codec/index.ts'
import { nameOf, unescapePatterns } from '../transport/names.ts'
import type { KnownBlock } from '../reading/latest.ts'
import {
  type CheckpointJson,
  checkpointAt,
  checkpointType,
  genesisBlock,
  type Trust,
  trustCheckpoint,
} from '../../proofs/index.ts'
import { selectionOf, textsOf } from '../../proofs/selection.ts'
import { type ReaderAnchor, anchorOf } from './heights.ts'

const cursorType = 'diseq/1/cursor'

export interface Cursor {
  /** Identifies the format. */
  readonly type: 'diseq/1/cursor'
  /** The only namespace for which the cursor is valid. Empty if it has `namespaces`. */
  readonly namespace: string
  /** The only selection for which the cursor is valid: its names and patterns, sorted and without overlaps. */
  readonly namespaces?: readonly string[]
  /** The block at which numbering began. */
  readonly from: number
  /** The number of the next message. */
  readonly number: number
  /** The first unread position. */
  readonly next: { readonly height: number; readonly index: number }
  /** The last proven block that has been yielded in full, and the validator set after it. */
  readonly checkpoint: CheckpointJson
  /** The consumer's `since`, in milliseconds since the Unix epoch, until it has read a block of that time. */
  readonly since?: number
  /** A later block whose id commits to the messages yielded since `checkpoint`. Only a cursor within a block or a jump
   *  has it. */
  readonly pin?: { readonly height: number; readonly id: string }
}

/** What a consumer reads. */
export type Subject = Pick<Cursor, 'namespace' | 'namespaces'>

/** What the options `namespace` and `namespaces` select. @throws RangeError */
export function subjectOf(given: { readonly namespace?: unknown; readonly namespaces?: unknown }): Subject {
  const { namespace, namespaces } = given
  if (namespaces !== undefined) {
    if (namespace !== undefined) throw new RangeError('namespaces: give either this option or namespace')
    return subjectOfSelection(unescapePatterns(namespaces as readonly string[]))
  }
  const name = typeof namespace === 'string' && namespace.isWellFormed() ? nameOf(namespace) : ''
  if (name !== '' && new TextEncoder().encode(name).length <= maxNamespaceBytes) return { namespace: name }
  throw new RangeError(`namespace: expected 1 to ${maxNamespaceBytes} bytes of UTF-8`)
}

/** A selection of one exact name is that namespace. @param texts as cursors and proofs spell them. @throws RangeError */
export function subjectOfSelection(texts: readonly string[]): Subject {
  const selection = selectionOf(texts)
  const [first, second] = selection
  return first?.isPrefix === false && second === undefined
    ? { namespace: first.stem }
    : { namespace: '', namespaces: textsOf(selection) }
}

function describeSubject({ namespace, namespaces }: Subject): string {
  return namespaces === undefined
    ? `the namespace ${JSON.stringify(namespace)}`
    : `the selection ${JSON.stringify(namespaces)}`
}

/** A trusted block that earlier ones must lead to. */
export type Pin = NonNullable<Cursor['pin']>

/** A cursor, and the trust that starts at its checkpoint. */
export interface Position {
  readonly cursor: Cursor
  readonly trust: Trust
}

/** The position before block `from`. @throws RangeError */
export function startOf(trust: Trust, subject: Subject, from: number): Position {
  if (!isCount(from)) throw new RangeError(`from: expected a height, got ${String(from)}`)
  const height = Math.max(1, from)
  const { id, time } = genesisBlock(trust)
  const set = toBase64(setOfGenesis(trust.genesis).bytes)
  const checkpoint =
    trust.checkpoint !== undefined && trust.checkpoint.height < height
      ? checkpointAt(trust, trust.checkpoint)
      : { type: checkpointType, genesis: trust.genesis.hash, height: 0, id, time, from: 1, set }
  const cursor = {
    type: cursorType,
    ...subject,
    from: height,
    number: 1,
    next: { height, index: 0 },
    checkpoint,
  }
  return positionOf(trust, subject, cursor)
}

/** Reads a stored cursor, as text or parsed. @throws RangeError unless it is one of this chain and subject. */
export function positionOf(given: Trust, subject: Subject, stored: unknown): Position {
  const cursor = parsed(stored) as Cursor & { readonly isUnconfirmed?: true }
  const { type, from, number, next, checkpoint, since = 0, pin } = cursor
  if (cursor.isUnconfirmed)
    throw refused(
      "a command saved it while writing to a pipe, so it may be past messages that nobody has handled; use the last cursor that the pipe's reader has handled",
    )
  const verdict = trustCheckpoint({ trust: given, checkpoint: checkpoint ?? {} })
  if (!verdict.ok && verdict.reason === 'other-chain') throw refused('it belongs to another chain')
  const isWhole =
    type === cursorType && verdict.ok && [from, number, next?.height, next?.index, since].every(isCount)
  const hasValidPin = pin === undefined || (isCount(pin?.height) && isHexOf(pin.id, 32))
  if (
    !isWhole ||
    !hasValidPin ||
    from < 1 ||
    number < 1 ||
    next.height < from ||
    next.height <= checkpoint.height
  )
    throw refused('expected the cursor of an item, unchanged')
  const [theirs, wanted] = [describeSubject(cursor), describeSubject(subject)]
  if (cursor.namespace !== subject.namespace || theirs !== wanted)
    throw refused(
      `it belongs to ${theirs}${(cursor.namespaces ?? subject.namespaces) ? `, not to ${wanted}` : ''}`,
    )
  const { checkpoint: trusted, sets } = given
  for (const block of [checkpoint, pin])
    if (trusted !== undefined && block?.height === trusted.height && block.id !== trusted.id)
      throw refused(`its block ${block.height} is not that of the trusted checkpoint`)
  const [first, own] = [sets[0]?.set, verdict.trust.sets[0]?.set]
  if (first && own && isAfter(cursor, trusted) && own.number <= first.number && own.hash !== first.hash)
    throw refused(
      `its block ${checkpoint.height} is from validators that the trusted checkpoint has replaced`,
    )
  // Release 0.3.0 copies a pin into all later cursors.
  return { cursor: withPin(cursor, pin), trust: verdict.trust }
}

/** The cursor's anchor, or the trusted checkpoint if that is later. */
export function anchorAt({ cursor, trust }: Position, given: Trust): ReaderAnchor {
  return anchorOf((given.checkpoint?.height ?? 0) > cursor.checkpoint.height ? given : trust)
}

/** Whether the cursor's anchor is later than a trusted checkpoint. */
export function isAfter(cursor: Cursor, checkpoint: Pin | undefined): boolean {
  return checkpoint !== undefined && checkpoint.height < cursor.checkpoint.height
}

/** The canonical form of a cursor. `pin` and `since` are left out once the anchor has reached them, because they
 *  have no effect from then on. */
export function withPin(position: Cursor, pin: Pin | undefined): Cursor {
  const { type, namespace, namespaces, from, number, next, checkpoint, since = 0 } = position
  // Every message gets a cursor, and object spreads would take most of that time.
  const cursor: { -readonly [Field in keyof Cursor]: Cursor[Field] } =
    namespaces === undefined
      ? { type, namespace, from, number, next, checkpoint }
      : { type, namespace, namespaces, from, number, next, checkpoint }
  if (number === 1 && checkpoint.time < since) cursor.since = since
  if (pin !== undefined && pin.height > checkpoint.height) cursor.pin = { height: pin.height, id: pin.id }
  return cursor
}

/** The highest block that a cursor, or the trusted checkpoint, shows to be final. */
export function knownBlockOf({ checkpoint }: Trust, cursor?: Cursor): KnownBlock {
  const trusted = { height: checkpoint?.height ?? 0, source: 'the checkpoint' }
  if (cursor === undefined) return trusted
  const { next, number, pin } = cursor
  // Until the first message, `next` may be a start that is still in the future.
  const read = number === 1 ? 0 : next.height - Number(next.index === 0)
  const height = Math.max(cursor.checkpoint.height, pin?.height ?? 0, read)
  return height > trusted.height ? { height, source: 'the cursor' } : trusted
}

function parsed(stored: unknown): unknown {
  try {
    return (typeof stored === 'string' ? JSON.parse(stored.trim()) : stored) ?? {}
  } catch {
    return {}
  }
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

function refused(why: string): RangeError {
  return new RangeError(`cursor: ${why}`)
}
