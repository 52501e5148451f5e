// A consumer's position in a namespace (protocol N1), as plain JSON that python/diseq_verify.py reads and writes too.
import { setOfGenesis } from '../codec/index.ts'
import { toBase64 } from '../client/index.ts'
import {
  type CheckpointJson,
  checkpointAt,
  checkpointType,
  genesisBlock,
  type Trust,
  trustCheckpoint,
} from '../proofs/index.ts'

const cursorType = 'diseq/1/cursor'

export interface Cursor {
  readonly type: 'diseq/1/cursor'
  readonly namespace: string
  /** The block at which numbering began. */
  readonly from: number
  /** The number of the next message. */
  readonly number: number
  /** The first unread position. */
  readonly next: { readonly height: number; readonly index: number }
  /** The last proven block that has been yielded in full, and the validator set after it. */
  readonly checkpoint: CheckpointJson
}

/** A cursor, and the trust that starts at its checkpoint. */
export interface Position {
  readonly cursor: Cursor
  readonly trust: Trust
}

/** The position before block `from`. @throws RangeError */
export function startOf(trust: Trust, namespace: string, from: number): Position {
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
    namespace,
    from: height,
    number: 1,
    next: { height, index: 0 },
    checkpoint,
  }
  return positionOf(trust, namespace, cursor)
}

/** Reads a stored cursor, as text or parsed. @throws RangeError unless it is one of this chain and namespace. */
export function positionOf(given: Trust, namespace: string, stored: unknown): Position {
  const cursor = parsed(stored) as Cursor
  const { type, from, number, next, checkpoint } = cursor
  const verdict = trustCheckpoint({ trust: given, checkpoint: checkpoint ?? {} })
  if (!verdict.ok && verdict.reason === 'other-chain') throw refused('it belongs to another chain')
  const isWhole =
    type === cursorType && verdict.ok && [from, number, next?.height, next?.index].every(isCount)
  if (!isWhole || from < 1 || number < 1 || next.height < from || next.height <= checkpoint.height)
    throw refused('expected the cursor of an item, unchanged')
  if (cursor.namespace !== namespace)
    throw refused(`it belongs to the namespace ${JSON.stringify(cursor.namespace)}`)
  if (checkpoint.height === given.checkpoint?.height && checkpoint.id !== given.checkpoint.id)
    throw refused(`its block ${checkpoint.height} is not that of the trusted checkpoint`)
  return { cursor, trust: verdict.trust }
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
