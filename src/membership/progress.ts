// How far a published change request has come: who has signed it, and what it still needs.
import { readyWindowMs, readyWindowOf } from '../sequencing/index.ts'
import type {
  FaultModel,
  Height,
  PeerId,
  SetRequest,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../types/index.ts'
import { type Collected, tallySignatures } from './collect.ts'
import { differenceOf, rotationsOf } from './difference.ts'
import type { RequestFile, SignatureFile } from './files.ts'

/** The chain, as the next block would find it. */
export interface ChainNow {
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
  readonly finalHeight: Height
  /** From `nextBlockTime`. */
  readonly time: TimeMs
}

export interface RequestProgress extends Collected {
  /** Validators that stay, and have not signed a protocol upgrade: their nodes may halt at it. */
  readonly doubtful: readonly ValidatorIndex[]
  readonly isComplete: boolean
}

/** Block times never decrease, so after a block from the future the clock alone is too early. */
export function nextBlockTime(finalBlockTime: TimeMs, clock: TimeMs): TimeMs {
  return Math.max(finalBlockTime + 1, clock)
}

/** @param signatures must have been verified. Outdated readiness confirmations do not count. */
export function progressOf(
  file: RequestFile,
  signatures: readonly SignatureFile[],
  now: ChainNow,
): RequestProgress {
  const current = signatures.filter((signature) => isCurrent(signature, now))
  const collected = tallySignatures({ ...now, request: file, signatures: current })
  const { power, needed, silent, unready } = collected
  const { protocol, validators } = file.request
  const doubtful = protocol === now.set.protocol ? [] : silent.filter((index) => validators[index]?.power)
  return { ...collected, doubtful, isComplete: power >= needed && doubtful.length + unready.length === 0 }
}

/** Whether a quorum has signed, and the request now waits for a home to switch to its new keys. */
export function awaitsKeysOf(
  waitingPeerId: () => PeerId | undefined,
  { request }: RequestFile,
  { power, needed, unready }: RequestProgress,
): boolean {
  return power >= needed && unready.some((index) => request.validators[index]?.peerId === waitingPeerId())
}

function isCurrent(signature: SignatureFile, { set, finalHeight, time }: ChainNow): boolean {
  if (signature.kind === 'approval') return true
  const { ready } = signature
  return ready.height > finalHeight - readyWindowOf(set) && Math.abs(ready.time - time) <= readyWindowMs
}

/** A few words, such as "add dora, remove dan". */
export function summaryOf(
  request: SetRequest,
  { set, faultModel }: Pick<ChainNow, 'set' | 'faultModel'>,
): string {
  const { changed, parameters } = differenceOf(set, request, faultModel)
  const rotations = rotationsOf(set.validators, request.validators)
  const successors = new Set(rotations.values())
  const parts = changed
    .filter(({ index }) => !rotations.has(index))
    .map(({ index, validator: { name, power }, powerBefore }) => {
      const who = name || `validator ${index}`
      if (successors.has(index)) return `rotate the keys of ${who}`
      if (powerBefore === 0) return `add ${who}`
      return power === 0 ? `remove ${who}` : `set the power of ${who} to ${power}`
    })
  return [...parts, ...parameters.map(({ name, after }) => `set ${name} to ${after}`)].join(', ')
}
