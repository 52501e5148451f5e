// Validators with real keys, and requests for other sets that they sign. For tests of set changes without a chain.
import {
  bytesToHex,
  defaultLimits,
  encodeReadyBody,
  encodeSetRequest,
  encodeVoteBody,
  genesisToJson,
  peerIdOf,
  withHashes,
} from '../../src/core/codec/index.ts'
import {
  createSigner,
  publicKeyOf,
  sha256,
  signingInput,
  verifySignature,
  vrfPublicKeyOf,
} from '../../src/core/crypto/native/index.ts'
import type { NodeKeys } from '../../src/state/home/keys.ts'
import { encodeReceiptBody, type ReceiptBody, type Trust, trustGenesis } from '../../src/proofs/index.ts'
import { makeEvidence, type VerifySigned } from '../../src/core/sequencing/index.ts'
import type {
  BlockId,
  Evidence,
  Genesis,
  Hash,
  SetChange,
  SetReady,
  SetRequest,
  SignedPayload,
  Validator,
  ValidatorIndex,
  ValidatorSet,
  VoteBody,
} from '../../src/core/types/index.ts'

const seedOf = (kind: string, person: number) => sha256(Buffer.from(`${kind} ${person}`))

/** Secrets as a home has them. */
export function keysOf(person: number): NodeKeys {
  return {
    votingSeed: seedOf('voting', person),
    vrfSeed: seedOf('vrf', person),
    nodeSeed: seedOf('node', person),
  }
}

export function votingSeedOf(person: number): Uint8Array {
  return seedOf('voting', person)
}

/** The same person has the same keys everywhere. */
export function aValidator(person: number, power = 1): Validator {
  const nodeKey = publicKeyOf(seedOf('node', person))
  return {
    name: `person ${person}`,
    votingKey: publicKeyOf(seedOf('voting', person)),
    vrfKey: vrfPublicKeyOf(seedOf('vrf', person)),
    peerId: peerIdOf(nodeKey),
    nodeKey,
    power,
  }
}

export function genesisOf(powers: readonly number[]): Genesis {
  const validators = powers.map((power, person) => aValidator(person, power))
  const base = { chainId: 'sets', time: 1_000, faultModel: 'byzantine' as const }
  return withHashes({ ...base, limits: defaultLimits, validators }, sha256)
}

/** The request that changes these powers; persons beyond the roll are new. */
export function requestFrom(
  set: ValidatorSet,
  powers: Readonly<Record<number, number>>,
  changes: Partial<SetRequest> = {},
): SetRequest {
  const { protocol, eraBlocks, limits } = set
  const count = Math.max(set.validators.length, ...Object.keys(powers).map((index) => Number(index) + 1))
  const validators = Array.from({ length: count }, (_, index) => {
    const known = set.validators[index] ?? aValidator(index, 0)
    return { ...known, power: powers[index] ?? known.power }
  })
  return { number: set.number + 1, until: 10_000, protocol, eraBlocks, limits, validators, ...changes }
}

/** A request with these persons' signatures, which are their places in the roll too. */
export function signedChange({
  request,
  genesisHash,
  approvals,
  ready = [],
  word = { time: 5_000, height: 4, blockId: blockIdAt(4) },
}: {
  readonly request: SetRequest
  readonly genesisHash: Hash
  readonly approvals: readonly ValidatorIndex[]
  readonly ready?: readonly ValidatorIndex[]
  readonly word?: Pick<SetReady, 'time' | 'height' | 'blockId'>
}): SetChange {
  const requestBytes = encodeSetRequest(request)
  const requestHash = bytesToHex(sha256(requestBytes)) as Hash
  const sign = (kind: 'set-approval' | 'set-ready', validator: number, bytes: Uint8Array) =>
    createSigner(seedOf('voting', validator)).sign(signingInput({ kind, genesisHash, bytes }))
  return {
    request,
    requestBytes,
    approvals: approvals.map((validator) => ({
      validator,
      signature: sign('set-approval', validator, requestBytes),
    })),
    ready: ready.map((validator) => ({
      validator,
      ...word,
      signature: sign('set-ready', validator, encodeReadyBody(requestHash, word)),
    })),
  }
}

export function signVote(person: number, genesisHash: Hash, vote: VoteBody): Uint8Array {
  const input = { kind: vote.kind, genesisHash, bytes: encodeVoteBody(vote) }
  return createSigner(seedOf('voting', person)).sign(signingInput(input))
}

export function verifyOn(genesisHash: Hash): VerifySigned {
  return ({ kind, bytes, signature, key }) =>
    verifySignature({ publicKey: key, message: signingInput({ kind, genesisHash, bytes }), signature })
}

/** Two votes of a view, which no honest validator signs. */
export function notarizesOf(person: number, genesisHash: Hash): Evidence {
  const payloads = [1, 2].map((block) => {
    const vote = { kind: 'notarize', height: 1, view: 0, blockId: blockIdAt(block) } as const
    return { kind: vote.kind, bytes: encodeVoteBody(vote), signature: signVote(person, genesisHash, vote) }
  })
  const evidence = makeEvidence({
    validator: person,
    payloads: payloads as [SignedPayload, SignedPayload],
    faultModel: 'byzantine',
  })
  if (evidence === undefined) throw new Error('no evidence')
  return evidence
}

export function signReceipt(person: number, genesisHash: Hash, body: ReceiptBody) {
  const signer = createSigner(seedOf('node', person))
  const bytes = encodeReceiptBody(body)
  return {
    node: signer.publicKey,
    signature: signer.sign(signingInput({ kind: 'receipt', genesisHash, bytes })),
  }
}

/** Trust in a genesis, with native crypto. */
export function trustOf(genesis: Genesis): Trust {
  const trust = trustGenesis(genesisToJson(genesis), { sha256, verifySignature })
  if (!trust.ok) throw new Error(trust.reason)
  return trust.value
}

/** Ids of an imagined chain. */
export function blockIdAt(height: number): BlockId {
  return bytesToHex(sha256(Buffer.from(`block ${height}`))) as BlockId
}
