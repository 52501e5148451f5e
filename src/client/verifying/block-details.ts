// The fields of `GET /v1/blocks/{height}` besides its messages, each taken from a proof or checked against one.
import {
  bytesToHex,
  decodeCertificate,
  decodePoolCommitment,
  encodeCommitments,
  encodeProposalBody,
  fromBase64,
  hexToBytes,
  isHexOf,
} from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/domain.ts'
import type { HeaderChainJson, ProvenHeaders, Trust } from '../../proofs/index.ts'
import { setAt } from '../../proofs/trust.ts'
import type { OrderReply } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'
import { bodyOf } from '../transport/exchange.ts'
import type { CallContext } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import type { Answer } from './fetch-proof.ts'

/** Above any chain's limit. The header's hash authenticates the commitments. */
const entriesMax = 1_000_000

/** The header, and the votes that have been verified. */
export function provenFinality({ block: { id, header, finality }, proof }: Answer<ProvenHeaders>) {
  const { headers, finalization } = proof as HeaderChainJson
  const certificate = decodeCertificate(fromBase64(finalization))
  const signatures = (certificate.ok ? certificate.value.signatures : [])
    .filter(({ validator }) => finality.signers.includes(validator))
    .map(({ validator, signature }) => ({ validator, signature: bytesToHex(signature) }))
  return {
    header: { ...header, vrfProof: bytesToHex(header.vrfProof) },
    headerBytes: headers.at(-1),
    finalization: { view: finality.view, blockId: id, signatures },
  }
}

/** @param signature as `node` has sent it. @throws ClientError `bad-proof` unless it is the leader's for this block. */
export function provenSignature(
  trust: Trust,
  { id, header }: ProvenHeaders['block'],
  signature: unknown,
  node: string,
): string {
  const { height, view, leader } = header
  const bytes = encodeProposalBody({ height, view, blockId: id })
  const message = signingInput({ kind: 'proposal', genesisHash: trust.genesis.hash, bytes })
  const publicKey = setAt(trust, height)?.set.validators[leader]?.votingKey
  if (publicKey !== undefined && isHexOf(signature, 64))
    if (trust.verifySignature({ publicKey, message, signature: hexToBytes(signature) })) return signature
  throw new ClientError('bad-proof', `${node} sent a signature that is not that of block ${height}`, { node })
}

/** Fetches a block's pool commitments, and summarizes them. @throws ClientError */
export async function provenCommitments(
  context: CallContext,
  { sha256 }: Trust,
  { height, commitmentsHash }: ProvenHeaders['block']['header'],
): Promise<object[]> {
  const reply = await requestJson(context, { path: `/v1/blocks/${height}/order`, isElsewhereAsked: true })
  const { node } = reply
  const sentence = `${node} sent commitments that are not those of block ${height}`
  try {
    const commitments = bodyOf<OrderReply>(reply).commitments.flatMap(({ validator, bytes, signature }) => {
      const signed = { validator, bytes: fromBase64(bytes), signature: hexToBytes(signature) }
      const decoded = decodePoolCommitment(signed, entriesMax)
      return decoded.ok ? decoded.value : []
    })
    if (bytesToHex(sha256(encodeCommitments(commitments))) === commitmentsHash)
      return commitments.map(({ validator, time, entries, signature }) => ({
        validator,
        time,
        entryCount: entries.length,
        signature: bytesToHex(signature),
      }))
  } catch (cause) {
    throw new ClientError('bad-proof', sentence, { node, cause })
  }
  throw new ClientError('bad-proof', sentence, { node })
}
