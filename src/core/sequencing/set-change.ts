// Validates a validator set change request for inclusion in a block (protocol §3.8). "Set" below means a validator set,
// and rules (a) to (e) are the parts of protocol rule S5.
import {
  bytesToHex,
  decodeRequestHead,
  decodeSetRequest,
  encodeReadyBody,
  rulesOf,
  type SignedRequest,
} from '../codec/index.ts'
import { isValidPublicKey, isValidVrfKey, sha256 as portableSha256 } from '../crypto/portable/index.ts'
import { isQuorum, powerOf } from '../quorum/index.ts'
import type {
  BlockId,
  FaultModel,
  Hash,
  Height,
  SetChange,
  SetRequest,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../types/index.ts'
import type { VerifySigned } from './evidence.ts'
import { checkParameters } from './parameters.ts'

/** An incoming validator signs a ready confirmation, which cites a recent block to show that the validator is in sync.
 *  This is the maximum age of the cited block, in blocks. */
export const readyWindowBlocks = 65_536
/** Maximum time difference, either way, between a ready confirmation and the block that includes the request. */
export const readyWindowMs = 3_600_000

/** Whether a chain with this fault model accepts requests to change the validator set. The synchronous model has not
 *  been proven safe under validator set changes. */
export function takesRequests(faultModel: FaultModel): boolean {
  return faultModel !== 'synchronous'
}

/** For how many blocks a ready confirmation lasts. On a chain with eras, blocks older than one era may have been pruned. */
export function readyWindowOf(set: Pick<ValidatorSet, 'eraBlocks'>): number {
  return set.eraBlocks === 0 ? readyWindowBlocks : Math.min(readyWindowBlocks, set.eraBlocks - 1)
}

/** The block that would include a request. */
export interface ChangeContext {
  /** The set in effect at the height after the block. */
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
  readonly height: Height
  /** The block time; at mempool admission, the node's clock. */
  readonly time: TimeMs
  /** Validators whose commitments are attached to the block. Unknown at mempool admission, which therefore does not
   *  check that a quorum of the new set is online. */
  readonly attached?: Iterable<ValidatorIndex>
  /** Ids of earlier blocks. Must cover at least the heights that the request cites. */
  readonly blockIdAt: (height: Height) => BlockId | undefined
  /** Minimum era length; defaults to the production minimum. */
  readonly fewestEraBlocks?: number | undefined
}

/** Returns why a block cannot include a request (rules S5 a to e), or undefined if it can. Anyone can submit a request,
 *  so the approval signatures are verified before the request is decoded. Validating the new validators' keys is the
 *  most expensive check and comes last. */
export function checkSetChange({
  change,
  changeContext,
  verify,
}: {
  readonly change: SignedRequest
  readonly changeContext: ChangeContext
  readonly verify: VerifySigned
}): string | undefined {
  const unwanted = checkWanted(change, changeContext, verify)
  if (unwanted !== undefined) return unwanted
  const request = decodeSetRequest(change.requestBytes)
  if (!request.ok) return request.reason
  const whole = { ...change, request: request.value }
  return (
    checkPlan(whole.request, changeContext) ??
    checkReady(whole, changeContext) ??
    checkAlive(whole, changeContext) ??
    checkOtherSignatures(whole, changeContext, verify) ??
    checkNewKeys(whole.request, changeContext)
  )
}

/** Rules (a) and (b): whether a request is a valid successor to the current set. Ignores signatures. */
export function checkRequest(
  request: SetRequest,
  changeContext: Pick<ChangeContext, 'set' | 'time' | 'fewestEraBlocks'>,
): string | undefined {
  return (
    checkNumberAndExpiry(request, changeContext) ??
    checkPlan(request, changeContext) ??
    checkNewKeys(request, changeContext)
  )
}

/** Rule (a). */
function checkNumberAndExpiry(
  { number, until }: Pick<SetRequest, 'number' | 'until'>,
  { set, time }: Pick<ChangeContext, 'set' | 'time'>,
): string | undefined {
  if (number !== set.number + 1)
    return `the request creates set ${number}, but the next set is ${set.number + 1}`
  return time > until ? 'the request has expired' : undefined
}

/** Rule (b), except for the keys of new validators. */
function checkPlan(
  request: SetRequest,
  { set, fewestEraBlocks }: Pick<ChangeContext, 'set' | 'fewestEraBlocks'>,
): string | undefined {
  const parameterError = checkParameters(request, set, fewestEraBlocks)
  if (parameterError !== undefined) return parameterError
  if (request.validators.length < set.validators.length) return 'the request omits existing validator indexes'
  const changed = set.validators.findIndex((known, index) => {
    const wanted = request.validators[index]
    return (['name', 'votingKey', 'vrfKey', 'nodeKey'] as const).some(
      (field) => wanted?.[field] !== known[field],
    )
  })
  if (changed === -1) return undefined
  return `the request changes the name or a key of validator ${changed}, which are permanent`
}

function checkNewKeys({ validators }: SetRequest, { set }: Pick<ChangeContext, 'set'>): string | undefined {
  const first = set.validators.length
  const bad = validators
    .slice(first)
    .findIndex(
      ({ votingKey, vrfKey, nodeKey }) =>
        !isValidPublicKey(votingKey) || !isValidVrfKey(vrfKey) || !isValidPublicKey(nodeKey),
    )
  return bad === -1 ? undefined : `validator ${first + bad} has an invalid key`
}

/** Rules (a) and (c): a quorum of the current set approves. Stops at the first invalid signature. */
function checkWanted(
  { requestBytes, approvals }: SignedRequest,
  { set, faultModel, time }: ChangeContext,
  verify: VerifySigned,
): string | undefined {
  const head = decodeRequestHead(requestBytes)
  if (!head.ok) return head.reason
  const sequenceError = checkNumberAndExpiry(head.value, { set, time })
  if (sequenceError !== undefined) return sequenceError
  const { powers, thresholds } = rulesOf({ ...set, faultModel })
  const signers = approvals.map(({ validator }) => validator)
  const power = powerOf(powers, signers)
  if (!isQuorum(thresholds, power))
    return `only ${power} of the required ${thresholds.quorum} voting power approved`
  return checkApprovals({ requestBytes, approvals: approvals.filter(isKnownTo(set)) }, set, verify)
}

/** Rule (d): every incoming validator is in sync with the chain. */
function checkReady(
  { request, ready }: SetChange,
  { set, height, time, blockIdAt }: ChangeContext,
): string | undefined {
  const window = readyWindowOf(set)
  for (const word of ready) {
    const isRecent = word.height < height && word.height >= height - window && word.height >= 1
    if (!isRecent || Math.abs(word.time - time) > readyWindowMs)
      return `the ready confirmation of validator ${word.validator} is too old, or from a future block; it lasts for ${window} blocks or one hour, whichever ends first`
    if (blockIdAt(word.height) !== word.blockId)
      return `the ready confirmation of validator ${word.validator} refers to a block that is not in this chain`
  }
  const confirmed = new Set(ready.map(({ validator }) => validator))
  const missing = request.validators.findIndex(
    ({ power }, index) => power > 0 && (set.validators[index]?.power ?? 0) === 0 && !confirmed.has(index),
  )
  return missing === -1 ? undefined : `incoming validator ${missing} has not confirmed that it is ready`
}

/** Rule (e): a quorum of the new set is online. */
function checkAlive(
  { request, ready, approvals }: SetChange,
  changeContext: ChangeContext,
): string | undefined {
  // A protocol upgrade requires validators to run a release that supports the new protocol. An approval or ready
  // confirmation shows that a validator runs such a release; an attached commitment does not.
  const isNewer = request.protocol > changeContext.set.protocol
  const others = isNewer ? approvals.map(({ validator }) => validator) : changeContext.attached
  if (others === undefined) return undefined
  const { powers, thresholds } = rulesOf({ ...request, faultModel: changeContext.faultModel })
  const power = powerOf(powers, [...ready.map(({ validator }) => validator), ...others])
  if (isQuorum(thresholds, power)) return undefined
  return `only ${power} of the required ${thresholds.quorum} voting power of the new set is online`
}

/** Verifies the signatures that `checkWanted` skipped: those of new validators, whose keys are only in the request. */
function checkOtherSignatures(
  { request, requestBytes, approvals, ready }: SetChange,
  { set }: ChangeContext,
  verify: VerifySigned,
): string | undefined {
  const incoming = approvals.filter((approval) => !isKnownTo(set)(approval))
  const unapproved = checkApprovals({ requestBytes, approvals: incoming }, request, verify)
  if (unapproved !== undefined) return unapproved
  const requestHash = bytesToHex(portableSha256(requestBytes)) as Hash
  const bad = ready.find((word) => {
    const key = request.validators[word.validator]?.votingKey
    const bytes = encodeReadyBody(requestHash, word)
    return key === undefined || !verify({ kind: 'set-ready', bytes, signature: word.signature, key })
  })
  return bad === undefined ? undefined : `the set-ready signature of validator ${bad.validator} is invalid`
}

function checkApprovals(
  { requestBytes, approvals }: Pick<SignedRequest, 'requestBytes' | 'approvals'>,
  { validators }: Pick<ValidatorSet, 'validators'>,
  verify: VerifySigned,
): string | undefined {
  const bad = approvals.find(({ validator, signature }) => {
    const key = validators[validator]?.votingKey
    return key === undefined || !verify({ kind: 'set-approval', bytes: requestBytes, signature, key })
  })
  return bad === undefined ? undefined : `the set-approval signature of validator ${bad.validator} is invalid`
}

function isKnownTo({ validators }: Pick<ValidatorSet, 'validators'>) {
  return ({ validator }: { readonly validator: ValidatorIndex }) => validator < validators.length
}
