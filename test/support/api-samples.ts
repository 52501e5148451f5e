// Blocks, votes and validators without meaning, for a fake node behind the HTTP API.
import { createHash } from 'node:crypto'
import type { BlockView } from '../../src/node/api/index.ts'
import {
  bytesToHex,
  encodeEvidence,
  encodeHeader,
  encodePoolCommitmentBody,
  messageIdOf,
} from '../../src/core/codec/index.ts'
import type {
  BatchId,
  Block,
  BlockId,
  Evidence,
  Header,
  Message,
  MessageId,
  PeerId,
  PoolCommitment,
  PublicKey,
  SequencedMessage,
  Validator,
  Vote,
  VrfPublicKey,
} from '../../src/core/types/index.ts'

export const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest()
export const hashOf = <T extends string>(name: string): T => bytesToHex(sha256(Buffer.from(name))) as T
export const signatureOf = (name: string): Uint8Array => createHash('sha512').update(name).digest()
export const genesisTime = 1_700_000_000_000
const blockIntervalMs = 1_500

export function idOf(message: Message): MessageId {
  return messageIdOf(message, sha256)
}

export const validators: readonly Validator[] = Array.from({ length: 4 }, (_, index) => ({
  name: `validator ${index}`,
  votingKey: hashOf<PublicKey>(`voting ${index}`),
  vrfKey: hashOf<VrfPublicKey>(`vrf ${index}`),
  peerId: `12D3KooW${index}` as PeerId,
  nodeKey: hashOf<PublicKey>(`node ${index}`),
  power: 1,
}))

export const votes: readonly Vote[] = [
  {
    kind: 'notarize',
    height: 1,
    view: 0,
    validator: 1,
    blockId: hashOf<BlockId>('block'),
    signature: signatureOf('notarize'),
  },
  { kind: 'nullify', height: 1, view: 0, validator: 2, signature: signatureOf('nullify') },
]

export function aCommitment(height: number): PoolCommitment {
  const time = genesisTime + height
  const body = { height, time, entries: [{ batchId: hashOf<BatchId>('batch'), receivedAt: genesisTime }] }
  return {
    ...body,
    validator: 1,
    bytes: encodePoolCommitmentBody(body),
    signature: signatureOf('commitment'),
  }
}

export function anEvidence(): Evidence {
  const payload = (view: number) => {
    const bytes = Uint8Array.of(3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, view)
    return { kind: 'nullify', bytes, signature: signatureOf(`nullify ${view}`) } as const
  }
  const evidence = { validator: 2, height: 1, first: payload(0), second: payload(1) }
  encodeEvidence(evidence)
  return evidence
}

export function aBlock(height: number, messages: readonly SequencedMessage[]): BlockView {
  const header: Header = {
    version: 1,
    chainId: 'test',
    height,
    view: 1,
    time: genesisTime + height * blockIntervalMs,
    previousBlockId: hashOf<BlockId>('previous'),
    leader: 2,
    vrfProof: new Uint8Array(80).fill(7),
    commitmentsHash: hashOf('commitments'),
    batchesHash: hashOf('batches'),
    sequenceRoot: hashOf('sequence'),
    messageCount: messages.length,
    namespacesRoot: hashOf('namespaces'),
    namespaceCount: 0,
    stateHeight: height,
    stateRoot: hashOf('state'),
    validatorsHash: hashOf('validators'),
    nextValidatorsHash: hashOf('validators'),
  }
  const headerBytes = encodeHeader(header)
  const id = bytesToHex(sha256(headerBytes)) as BlockId
  const block: Block = {
    id,
    header,
    headerBytes,
    signature: signatureOf('leader'),
    commitments: [aCommitment(height)],
  }
  const signatures = [0, 1, 3].map((validator) => ({
    validator,
    signature: signatureOf(`final ${validator}`),
  }))
  const finalization = { kind: 'finalization', height, view: 1, blockId: id, signatures } as const
  return { kind: 'final', block, messages, finalization }
}
