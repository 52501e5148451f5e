// Fast stand-ins for the signature scheme and the VRF: keyed hashes at 1% of the cost. Anyone with the public key
// could forge them, but no simulated node does. One seed in ten uses the real schemes.
import { hash } from 'node:crypto'
import {
  createSigner,
  createVrfProver,
  publicKeyOf,
  sha256,
  vrfPublicKeyOf,
} from '../core/crypto/native/index.ts'
import { nativeSchemes, type Schemes } from '../node/replica/index.ts'
import type { PublicKey, VrfPublicKey } from '../core/types/index.ts'

/** The secrets of one identity. */
interface Secrets {
  sign(message: Uint8Array): Uint8Array
  prove(alpha: Uint8Array): Uint8Array
}

export interface Identity {
  readonly votingKey: PublicKey
  readonly vrfKey: VrfPublicKey
  readonly nodeKey: PublicKey
  readonly real: { readonly voting: Secrets; readonly node: Secrets }
}

const identities: Identity[] = []

/** The keys of the node with this index. They are the same in every run, because generating them is slow. */
export function identityOf(index: number): Identity {
  const known = identities[index]
  if (known !== undefined) return known
  const seedOf = (kind: string) => sha256(Buffer.from(`diseq simulation ${kind} ${index}`))
  const [votingSeed, vrfSeed, nodeSeed] = [seedOf('voting'), seedOf('vrf'), seedOf('node')]
  const [votingSigner, nodeSigner] = [createSigner(votingSeed), createSigner(nodeSeed)]
  const prover = createVrfProver(vrfSeed)
  const secrets = (sign: (message: Uint8Array) => Uint8Array): Secrets => ({
    sign,
    prove: (alpha) => prover.prove(alpha),
  })
  const identity: Identity = {
    votingKey: publicKeyOf(votingSeed),
    vrfKey: vrfPublicKeyOf(vrfSeed),
    nodeKey: publicKeyOf(nodeSeed),
    real: {
      voting: secrets((message) => votingSigner.sign(message)),
      node: secrets((message) => nodeSigner.sign(message)),
    },
  }
  identities[index] = identity
  return identity
}

/** A standby node's keys: its own node key, and the validator's voting and VRF keys. */
export function standbyOf(index: number, validator: number): Identity {
  const [own, { votingKey, vrfKey, real }] = [identityOf(index), identityOf(validator)]
  const node = { sign: own.real.node.sign, prove: real.node.prove }
  return { votingKey, vrfKey, nodeKey: own.nodeKey, real: { voting: real.voting, node } }
}

export interface SimulatedSchemes extends Schemes {
  /** The secrets behind the voting or node key, for these schemes. */
  secretsOf(identity: Identity, key: 'voting' | 'node'): Secrets
}

export const realSchemes: SimulatedSchemes = {
  ...nativeSchemes,
  secretsOf: (identity, key) => identity.real[key],
}

const proofBytes = 80

export const fakeSchemes: SimulatedSchemes = {
  verifySignature: ({ publicKey, message, signature }) =>
    Buffer.compare(signature, fakeSignature(publicKey, message)) === 0,
  verifyVrf: ({ publicKey, alpha, proof }) =>
    Buffer.compare(proof, fakeProof(publicKey, alpha)) === 0 ? outputOf(proof) : undefined,
  vrfOutputOf: outputOf,
  secretsOf: (identity, key) => {
    const publicKey = key === 'voting' ? identity.votingKey : identity.nodeKey
    return {
      sign: (message) => fakeSignature(publicKey, message),
      prove: (alpha) => fakeProof(identity.vrfKey, alpha),
    }
  },
}

function fakeSignature(publicKey: PublicKey, message: Uint8Array): Uint8Array {
  return doubled(keyedHash(publicKey, message), 64)
}

function fakeProof(publicKey: VrfPublicKey, alpha: Uint8Array): Uint8Array {
  return doubled(keyedHash(`vrf ${publicKey}`, alpha), proofBytes)
}

function outputOf(proof: Uint8Array): Uint8Array | undefined {
  return proof.length === proofBytes ? doubled(hash('sha256', proof, 'buffer'), 64) : undefined
}

/** Buffer for the hash input: a key of a fixed length, then a message. */
let hashed = Buffer.alloc(1_024)

function keyedHash(key: string, message: Uint8Array): Uint8Array {
  const size = key.length + message.length
  if (size > hashed.length) hashed = Buffer.alloc(2 * size)
  hashed.write(key, 0, 'latin1')
  hashed.set(message, key.length)
  return hash('sha256', hashed.subarray(0, size), 'buffer')
}

/** Repeats a digest up to a length. */
function doubled(digest: Uint8Array, size: number): Uint8Array {
  const bytes = new Uint8Array(size)
  for (let at = 0; at < size; at++) bytes[at] = digest[at % digest.length] ?? 0
  return bytes
}
