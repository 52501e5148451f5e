// Builds and compares block headers (protocol §3.3, §3.4). A block's attached pool commitments, its content and the
// preceding chain determine exactly one header. The leader builds that header; voters and block sync recompute it and
// compare.
import {
  ByteWriter,
  bytesToHex,
  encodeCommitments,
  encodeHeader,
  headerVersion,
  type Sha256,
} from '../codec/index.ts'
import { isQuorum, powerOf, type Thresholds } from '../quorum/index.ts'
import type {
  BatchId,
  BlockContent,
  BlockId,
  Hash,
  Header,
  Height,
  MessageId,
  PoolCommitment,
  TimeMs,
  ValidatorIndex,
  View,
} from '../types/index.ts'
import { type NamespaceLeaf, type NamespaceTree, namespaceTree, sequenceRoot } from './roots.ts'

type AttachedFault = 'unknown-validator' | 'doubled-validator' | 'other-height' | 'no-quorum'

/** Returns why these commitments cannot be attached to block `height`, or undefined if they can. Their signatures were
 *  verified on arrival. */
export function checkAttached({
  commitments,
  height,
  powers,
  thresholds,
}: {
  readonly commitments: readonly PoolCommitment[]
  readonly height: Height
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
}): AttachedFault | undefined {
  const validators = commitments.map((commitment) => commitment.validator)
  if (validators.some((validator) => (powers[validator] ?? 0) === 0)) return 'unknown-validator'
  if (new Set(validators).size !== validators.length) return 'doubled-validator'
  if (commitments.some((commitment) => commitment.height !== height)) return 'other-height'
  return isQuorum(thresholds, powerOf(powers, validators)) ? undefined : 'no-quorum'
}

/** The block time, a power-weighted median: the least t such that commitments with time ≤ t hold at least half of the
 *  attached power. The result is raised to the previous block's time + 1 if it is lower. Byzantine validators hold less
 *  than half of any quorum, so the median lies between the times of honest validators.
 *  @param commitments must pass `checkAttached`. */
export function blockTime({
  commitments,
  powers,
  previousTime,
}: {
  readonly commitments: readonly PoolCommitment[]
  readonly powers: readonly number[]
  readonly previousTime: TimeMs
}): TimeMs {
  const attachedPower = powerOf(
    powers,
    commitments.map((commitment) => commitment.validator),
  )
  let power = 0
  for (const { validator, time } of [...commitments].sort((a, b) => a.time - b.time)) {
    power += powers[validator] ?? 0
    if (2 * power >= attachedPower) return Math.max(time, previousTime + 1)
  }
  return previousTime + 1
}

/** SHA-256 of the commitments as signed, ascending by validator: u16 count, then for each commitment u16 validator ‖
 *  u32 length ‖ signed bytes ‖ signature (64). */
export function commitmentsHash(commitments: readonly PoolCommitment[], sha256: Sha256): Hash {
  const ascending = [...commitments].sort((a, b) => a.validator - b.validator)
  return bytesToHex(sha256(encodeCommitments(ascending))) as Hash
}

/** SHA-256 of u32 count ‖ the 32-byte ids of the block's batches in order. */
export function batchesHash(batchIds: readonly BatchId[], sha256: Sha256): Hash {
  const writer = new ByteWriter(4 + 32 * batchIds.length).u32(batchIds.length)
  for (const batchId of batchIds) writer.hex(batchId, 32)
  return bytesToHex(sha256(writer.finish())) as Hash
}

/** Everything that determines a header. */
export interface HeaderParts {
  readonly chainId: string
  readonly height: Height
  readonly view: View
  readonly leader: ValidatorIndex
  /** The leader's VRF proof, 80 bytes. Verified when the block's random beacon is derived from it. */
  readonly vrfProof: Uint8Array
  readonly previous: { readonly id: BlockId; readonly time: TimeMs }
  readonly commitments: readonly PoolCommitment[]
  readonly powers: readonly number[]
  readonly content: Pick<BlockContent, 'batchIds' | 'messages'>
  /** The namespaces tree, if the caller has built it, as it must for a block that closes spans (NS4). */
  readonly namespaces?: NamespaceTree
  readonly stateHeight: Height
  readonly stateRoot: Hash
  readonly validatorsHash: Hash
  readonly nextValidatorsHash: Hash
  readonly sha256: Sha256
  /** A faster `sequenceRoot`, if the caller has one. */
  readonly sequenceRootOf?: (messageIds: readonly MessageId[]) => Hash
}

/** Builds a block's header, its canonical encoding and the block id. `leaves` are those of its messages' namespaces.
 *  @throws RangeError if a field cannot be encoded. */
export function makeHeader(parts: HeaderParts): {
  header: Header
  headerBytes: Uint8Array
  id: BlockId
  leaves: readonly NamespaceLeaf[]
} {
  const { commitments, powers, content, previous, sha256 } = parts
  const messageIds = content.messages.map((message) => message.id)
  const namespaces = parts.namespaces ?? namespaceTree(content.messages, sha256)
  const header: Header = {
    version: headerVersion,
    chainId: parts.chainId,
    height: parts.height,
    view: parts.view,
    time: blockTime({ commitments, powers, previousTime: previous.time }),
    previousBlockId: previous.id,
    leader: parts.leader,
    vrfProof: parts.vrfProof,
    commitmentsHash: commitmentsHash(commitments, sha256),
    batchesHash: batchesHash(content.batchIds, sha256),
    sequenceRoot: parts.sequenceRootOf?.(messageIds) ?? sequenceRoot(messageIds, sha256),
    messageCount: messageIds.length,
    namespacesRoot: namespaces.root,
    namespaceCount: namespaces.leaves.length,
    stateHeight: parts.stateHeight,
    stateRoot: parts.stateRoot,
    validatorsHash: parts.validatorsHash,
    nextValidatorsHash: parts.nextValidatorsHash,
  }
  const headerBytes = encodeHeader(header)
  const leaves = namespaces.leaves.filter(({ pairs }) => pairs.length > 0)
  return { header, headerBytes, id: bytesToHex(sha256(headerBytes)) as BlockId, leaves }
}

/** Fields in encoding order. */
const headerFields = [
  'version',
  'chainId',
  'height',
  'view',
  'time',
  'previousBlockId',
  'leader',
  'vrfProof',
  'commitmentsHash',
  'batchesHash',
  'sequenceRoot',
  'messageCount',
  'namespacesRoot',
  'namespaceCount',
  'stateHeight',
  'stateRoot',
  'validatorsHash',
  'nextValidatorsHash',
] as const satisfies readonly (keyof Header)[]

/** First field, in encoding order, in which a header differs from the expected one; undefined if they are equal. */
export function checkHeader({
  header,
  expected,
}: {
  readonly header: Header
  readonly expected: Header
}): keyof Header | undefined {
  return headerFields.find((field) =>
    field === 'vrfProof'
      ? bytesToHex(header.vrfProof) !== bytesToHex(expected.vrfProof)
      : header[field] !== expected[field],
  )
}
