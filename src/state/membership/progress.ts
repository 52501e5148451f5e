// Reports the progress of a published change request: who has signed it, and what it still needs.
import { readyWindowMs, readyWindowOf } from '../../core/sequencing/index.ts'
import type {
  FaultModel,
  Height,
  PeerId,
  SetRequest,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'
import { type SignatureTally, tallySignatures } from './collect.ts'
import { changedValidators } from './difference.ts'
import type { RequestFile, SignatureFile } from './files.ts'
import { namesOf } from './names.ts'
import { changedParameters } from './parameters.ts'
import { rotationsOf } from './succession.ts'

const summaryLengthMax = 120

/** The state of the chain against which the next block would check a request. */
export interface ChainContext {
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
  readonly finalHeight: Height
  /** The earliest time that the next block can have; see `nextBlockTime`. */
  readonly time: TimeMs
}

export interface RequestProgress extends SignatureTally {
  /** If the request upgrades the protocol, the remaining validators that have not signed it. Only a signature shows that a
   *  validator's release supports the new version, so their nodes might halt. */
  readonly upgradeBlockers: readonly ValidatorIndex[]
  /** Whether the request has every signature that it needs to be submitted. */
  readonly isComplete: boolean
}

/** Estimates the next block's time. Block times never decrease, so if the last block is dated in the future, the next one
 *  will be later than the clock says. */
export function nextBlockTime(finalBlockTime: TimeMs, clock: TimeMs): TimeMs {
  return Math.max(finalBlockTime + 1, clock)
}

/** Counts a request's signatures, except readiness confirmations that are too old for the next block.
 *  @param signatures must have been verified. */
export function progressOf(
  file: RequestFile,
  signatures: readonly SignatureFile[],
  chain: ChainContext,
): RequestProgress {
  const unexpired = signatures.filter((signature) => isUnexpired(signature, chain))
  const tally = tallySignatures({ ...chain, request: file, signatures: unexpired })
  const { power, needed, unsigned, unready } = tally
  const { protocol, validators } = file.request
  const upgradeBlockers =
    protocol === chain.set.protocol ? [] : unsigned.filter((index) => validators[index]?.power)
  return {
    ...tally,
    upgradeBlockers,
    isComplete: power >= needed && upgradeBlockers.length + unready.length === 0,
  }
}

/** Whether a quorum has signed, and the request now waits for a home to switch to its new keys.
 *  @param waitingPeerId returns the peer id of the keys that `diseq keys --rotate` has generated in that home. */
export function awaitsKeysOf(
  waitingPeerId: () => PeerId | undefined,
  { request }: RequestFile,
  { power, needed, unready }: RequestProgress,
): boolean {
  return power >= needed && unready.some((index) => request.validators[index]?.peerId === waitingPeerId())
}

function isUnexpired(signature: SignatureFile, { set, finalHeight, time }: ChainContext): boolean {
  if (signature.kind === 'approval') return true
  const { ready } = signature
  return ready.height > finalHeight - readyWindowOf(set) && Math.abs(ready.time - time) <= readyWindowMs
}

/** Describes a request in a few words, such as "add dora, remove dan". A long list ends with the number of changes left out. */
export function summaryOf(request: SetRequest, set: ValidatorSet): string {
  const rotations = rotationsOf(set.validators, request.validators)
  const inherited = new Map([...rotations].map(([from, to]) => [to, set.validators[from]?.power]))
  const ofValidators = changedValidators(set, request)
    .filter(({ index }) => !rotations.has(index))
    .map(({ index, validator: { power }, powerBefore }) => {
      const who = namesOf(request, [index])
      const withPower = power === (inherited.get(index) ?? 1) ? '' : ` with power ${power}`
      if (inherited.has(index)) return `rotate the keys of ${who}${withPower}`
      if (powerBefore === 0) return `add ${who}${withPower}`
      return power === 0 ? `remove ${who}` : `set the power of ${who} to ${power}`
    })
  const ofParameters = changedParameters(set, request).map(({ name, after }) => `set ${name} to ${after}`)
  const [first = '', ...others] = [...ofValidators, ...ofParameters]
  let summary = first
  for (const [shown, part] of others.entries()) {
    if (summary.length + part.length > summaryLengthMax) return `${summary} and ${others.length - shown} more`
    summary += `, ${part}`
  }
  return summary
}
