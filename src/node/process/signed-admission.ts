// Admission of validators' signed pool commitments, votes and proposals received over HTTP (`/commit`, `/propose`).
// They are verified like gossip, then passed to consensus and gossiped. A rejection includes the reason.
import type { SignedKindOfRoute, SignedOutcome, SignedSubmission } from '../api/index.ts'
import {
  bodyTags,
  decodePoolCommitment,
  decodeProposalBody,
  decodeVoteBody,
  decodingLimits,
  heightOf,
  heightsAhead,
  type VerifiedFrame,
} from '../../core/codec/index.ts'
import type { FrameVerifier } from '../network/index.ts'
import type { ValidatorSets } from '../replica/index.ts'
import type { Genesis, Height, Statement, ValidatorIndex } from '../../core/types/index.ts'

interface SignedAdmissionOptions {
  readonly genesis: Pick<Genesis, 'limits' | 'faultModel'>
  readonly sets: Pick<ValidatorSets, 'indexOf'>
  readonly verifier: Pick<FrameVerifier, 'verifyFrame'>
  readonly finalHeight: Height
  /** Called with each valid frame. */
  readonly take: (frame: VerifiedFrame) => void
}

export function takeSigned(
  options: SignedAdmissionOptions,
  kind: SignedKindOfRoute,
  signed: SignedSubmission,
): SignedOutcome {
  const { genesis, sets, verifier, finalHeight, take } = options
  const index = sets.indexOf(signed.validator)
  if (index === undefined) return rejected('the key does not belong to a validator')
  const frame = frameOf(genesis, kind, { ...signed, index })
  if (typeof frame === 'string') return rejected(frame)
  const height = heightOf(frame)
  if (height <= finalHeight) return rejected(`height ${height} is already final`)
  if (height > finalHeight + heightsAhead)
    return rejected(`height ${height} is too far ahead of this node's final height ${finalHeight}`)
  const verified = verifier.verifyFrame(frame)
  if (!verified.ok) {
    const { rejected: why, detail } = verified
    return rejected(
      why === 'bad-signature' ? 'the signature is invalid for these bytes, this key and this chain' : detail,
    )
  }
  take(verified.value)
  return { kind: 'accepted' }
}

function frameOf(
  genesis: Pick<Genesis, 'limits' | 'faultModel'>,
  kind: SignedKindOfRoute,
  signed: SignedSubmission & { readonly index: ValidatorIndex },
): Statement | string {
  const { bytes, signature, index } = signed
  if (kind === 'propose') {
    const body = decodeProposalBody(bytes)
    if (!body.ok) return `not the signed bytes of a proposal: ${body.reason}`
    return { kind: 'proposal', proposal: { ...body.value, leader: index, signature, justification: [] } }
  }
  if (bytes[0] === bodyTags['pool-commitment']) {
    const decoded = decodePoolCommitment(
      { validator: index, bytes, signature },
      decodingLimits(genesis).entriesMax,
    )
    return decoded.ok
      ? { kind: 'pool-commitment', commitment: decoded.value }
      : `not the signed bytes of a pool commitment: ${decoded.reason}`
  }
  const body = decodeVoteBody(bytes)
  if (!body.ok) return `not the signed bytes of a pool commitment or a vote: ${body.reason}`
  return { kind: 'vote', vote: { ...body.value, validator: index, signature } }
}

function rejected(reason: string): SignedOutcome {
  return { kind: 'rejected', reason }
}
