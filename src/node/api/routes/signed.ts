// `/commit` and `/propose`: signed validator statements submitted over HTTP instead of gossip. This file checks only
// their format; the node verifies them like gossip. It also lists the current height's statements in the same format.
import type { FastifyInstance } from 'fastify'
import {
  bytesToHex,
  commitmentBytesMax,
  encodeVoteBody,
  hashBytes,
  highestLimits,
  signatureBytes,
} from '../../../core/codec/index.ts'
import type { PublicKey, ValidatorIndex } from '../../../core/types/index.ts'
import { refuseReadOnlyToken } from '../access.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { debugSigned, jsonSigned } from '../original-text.ts'
import type { CommitmentsView, SignedKindOfRoute, SignedSubmission } from '../ports.ts'
import { bodyProblems, plain } from '../schemas/routes.ts'
import { listOf } from '../schemas/shared.ts'
import { type BodyOf, jsonBodySteps, schemaOfShape } from '../strict-json.ts'
import { originalRoute, parseInTurn, readOrRefuse, sendText, takeJsonBodies } from './original-style.ts'

const signedShape = { bytes: 'bytes', signature: 'bytes', validator: 'bytes' } as const
/** The largest statement is a pool commitment. */
const signedMaxBytes = commitmentBytesMax(highestLimits.maxCommitmentEntries)
const signedSchema = schemaOfShape(signedShape, { signature: signatureBytes, validator: hashBytes })

/** Registers both routes in their own scope. */
export function registerSignedRoutes(scope: FastifyInstance, context: ApiContext): void {
  takeJsonBodies(scope, context)
  scope.addHook('onRequest', refuseReadOnlyToken)
  addSignedRoute(scope, context, {
    kind: 'commit',
    operationId: 'originalCommit',
    summary: 'Submit a signed pool commitment or vote',
    pattern: '^\\[Ok\\] Commitment was accepted: ConsensusCommitment \\{',
    textOf: (signed) => `[Ok] Commitment was accepted: ${debugSigned(signed)}`,
  })
  addSignedRoute(scope, context, {
    kind: 'propose',
    operationId: 'originalPropose',
    summary: 'Submit a signed proposal',
    pattern: '^\\[Ok\\] Block was processed$',
    textOf: () => '[Ok] Block was processed',
  })
}

function addSignedRoute(
  scope: FastifyInstance,
  { ports }: ApiContext,
  about: {
    readonly kind: SignedKindOfRoute
    readonly operationId: string
    readonly summary: string
    readonly pattern: string
    readonly textOf: (signed: SignedSubmission) => string
  },
): void {
  const route = originalRoute({
    operationId: about.operationId,
    summary: about.summary,
    description: "The exact signed bytes, the signature (64 bytes) and the signer's voting key (32 bytes).",
    body: signedSchema,
    response: { 200: plain('Verified and passed to consensus.', { pattern: about.pattern }) },
    refusals: [...bodyProblems, 'rejected'],
  })
  scope.post(`/${about.kind}`, route, async (request, reply) => {
    const read = await parseInTurn(
      reply,
      jsonBodySteps(request.body as Uint8Array, signedShape, signedMaxBytes),
    )
    const signed = signedOf(readOrRefuse(read, (reason) => new ApiError('rejected', reason)))
    const outcome = await ports.submitSigned(about.kind, signed)
    if (outcome.kind === 'rejected') throw new ApiError('rejected', `Rejected: ${outcome.reason}.`)
    return sendText(reply, about.textOf(signed))
  })
}

/** The original DISEQ crashed on keys and signatures of the wrong length. */
function signedOf({ bytes, signature, validator }: BodyOf<typeof signedShape>): SignedSubmission {
  if (validator.length !== hashBytes)
    throw new ApiError('rejected', `The validator's key must be ${hashBytes} bytes.`)
  if (signature.length !== signatureBytes) {
    throw new ApiError('rejected', `The signature must be ${signatureBytes} bytes.`)
  }
  return { bytes, signature, validator: bytesToHex(validator) as PublicKey }
}

/** The current height's statements for `/get/commitments`. Each entry is a body that `/commit` accepts. */
export const commitmentsOfHeight = {
  schema: listOf(signedSchema),
  forms: { asText: debugSigned, asJson: jsonSigned },
  list({ commitments, votes }: CommitmentsView, votingKeys: readonly PublicKey[]): SignedSubmission[] {
    const keyOf = (index: ValidatorIndex): PublicKey => votingKeys[index] ?? ('' as PublicKey)
    return [
      ...commitments.map(({ bytes, signature, validator }) => ({
        bytes,
        signature,
        validator: keyOf(validator),
      })),
      ...votes.map((vote) => ({
        bytes: encodeVoteBody(vote),
        signature: vote.signature,
        validator: keyOf(vote.validator),
      })),
    ]
  },
}
