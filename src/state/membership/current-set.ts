// Decodes the current validator set, as the operator's node reports it, and decides which change requests may be signed for it.
import { isDeepStrictEqual } from 'node:util'
import { decodeSet, encodeMessage, encodeSetRequest, setOfGenesis } from '../../core/codec/index.ts'
import { sha256, sha256Hex } from '../../core/crypto/native/index.ts'
import { HomeError } from '../home/home-error.ts'
import { checkRequest, takesRequests, validatorsNamespace } from '../../core/sequencing/index.ts'
import type { Genesis, SetRequest, TimeMs, ValidatorSet } from '../../core/types/index.ts'
import { changedValidators, incomingOf, setThresholdsOf } from './difference.ts'
import type { RequestFile } from './files.ts'
import { changedParameters, withParameters } from './parameters.ts'

/** The latest time that a `Date` can hold, and so the latest expiry that a review can show. */
const latestTimeMs = 8.64e15
/** Encoded sizes in a submitted request: the three length fields, one approval, and one readiness confirmation. */
const [lengthsBytes, approvalBytes, readyBytes] = [8, 66, 114]

/** Decodes a set from a node's response. @param encoded the set in base64. @throws HomeError 'wrong-file' */
export function readCurrentSet(encoded: string, genesis: Genesis, node: string): ValidatorSet {
  const bytes = new Uint8Array(Buffer.from(encoded, 'base64'))
  if (sha256Hex(bytes) === genesis.validatorsHash) return setOfGenesis(genesis)
  const decoded = decodeSet(bytes, sha256)
  if (decoded.ok) return decoded.value
  throw new HomeError('wrong-file', `${node}: cannot decode its validator set: ${decoded.reason}`)
}

/** Why a request must not be proposed, signed or submitted on this chain; undefined if it may be. It ignores the expiry. */
export function refusalOf(
  file: RequestFile,
  { set, genesis }: { readonly set: ValidatorSet; readonly genesis: Genesis },
): string | undefined {
  const { request, genesisHash } = file
  if (genesisHash !== genesis.hash)
    return `it is for the chain with genesis ${genesisHash}, but this node has genesis ${genesis.hash}`
  if (!takesRequests(genesis.faultModel))
    return 'the synchronous fault model does not allow changes of validators or parameters'
  // The operator may be retrying a submission that had already succeeded.
  if (isApplied(request, set))
    return `this request has already been applied, as change ${set.number}; nothing to do`
  if (request.number <= set.number)
    return `superseded by change ${set.number}; propose a new request and collect signatures again`
  const sizeBytes = smallestSubmissionBytes(file, set, genesis)
  const tooLarge = `with its signatures, the request takes at least ${sizeBytes} bytes, but maxMessageBytes is ${set.limits.maxMessageBytes}`
  return whyInvalid(file, set, 0) ?? (sizeBytes > set.limits.maxMessageBytes ? tooLarge : undefined)
}

/** The rule for every request that a command or a node accepts: consensus would accept it, and the current set and the
 *  review together determine all of its bytes. Consensus alone allows more, such as new entries without voting power, which
 *  would fill the registry unseen. */
export function whyInvalid(
  { request, bytes }: Pick<RequestFile, 'request' | 'bytes'>,
  set: ValidatorSet,
  time: TimeMs,
): string | undefined {
  // A request for another set cannot be compared with this one.
  if (request.number !== set.number + 1) return checkRequest(request, { set, time })
  if (request.until > latestTimeMs) return 'the request has an expiry that is not a date'
  const [changed, parameters] = [changedValidators(set, request), changedParameters(set, request)]
  const validators = [...set.validators]
  for (const { index, validator } of changed) {
    const known = set.validators[index]
    if (known === undefined) validators.push(validator)
    else validators[index] = { ...known, power: validator.power }
  }
  const plan = withParameters(set, Object.fromEntries(parameters.map(({ name, after }) => [name, after])))
  const rebuilt = encodeSetRequest({ number: request.number, until: request.until, ...plan, validators })
  if (Buffer.compare(rebuilt, bytes) !== 0)
    return 'the request changes more than its review would show, so "diseq validators propose" did not create it; do not trust its author'
  if (changed.length + parameters.length === 0) return 'the request would change nothing'
  return checkRequest(request, { set, time })
}

/** Whether this set is the request's result. */
export function isApplied(request: SetRequest, set: ValidatorSet): boolean {
  return (
    request.number === set.number &&
    isDeepStrictEqual(request.validators, set.validators) &&
    changedParameters(set, request).length === 0
  )
}

/** The size of the message that submits a request, if the most powerful validators approve it. */
function smallestSubmissionBytes(file: RequestFile, set: ValidatorSet, { faultModel }: Genesis): number {
  let dataBytes = lengthsBytes + file.bytes.length + readyBytes * incomingOf(set, file.request).length
  let missingPower = setThresholdsOf(set, faultModel).quorum
  for (const power of set.validators.map(({ power }) => power).sort((a, b) => b - a)) {
    if (missingPower > 0) dataBytes += approvalBytes
    missingPower -= power
  }
  return encodeMessage({ namespace: validatorsNamespace, timestamp: 0, data: new Uint8Array(dataBytes) })
    .length
}
