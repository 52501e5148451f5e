// Keys, cards, statements and signatures for contracts on Ethereum, which verifiers in other languages have to make or
// accept. `node test/support/vectors/ethereum-vectors.ts` writes test/vectors/ethereum.json.
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { encodeAttesters } from '../../../src/core/codec/index.ts'
import { createSigner, signingInput } from '../../../src/core/crypto/native/index.ts'
import { createEthereumSigner, keccak256, statementHash } from '../../../src/core/crypto/portable/ethereum.ts'
import type { Hash } from '../../../src/core/types/index.ts'

export const ethereumVectorsPath = fileURLToPath(new URL('../../vectors/ethereum.json', import.meta.url))
const genesisHash = '5d'.repeat(32) as Hash
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')

export function makeEthereumVectors(): object {
  const signers = [0, 1, 2, 255].map((fill) => {
    const seed = new Uint8Array(32).fill(fill)
    return { seed, voter: createSigner(seed), signer: createEthereumSigner(seed) }
  })
  const named = signers.map(({ signer }, at) => ({ address: signer.address, power: at + 1 }))
  // The first two validators name one address.
  const [first] = named
  const attesters = first === undefined ? named : [{ ...first, power: 2 ** 32 }, ...named]
  const list = encodeAttesters({ height: 2 ** 40, threshold: 2 ** 32 + 1 }, attesters)
  const statements = (['block', 'batch', 'attesters'] as const).map((kind, at) => {
    const bytes = kind === 'attesters' ? keccak256(list) : new Uint8Array(32).fill(at)
    const hash = statementHash(kind, genesisHash, bytes)
    return {
      kind,
      bytes: hexOf(bytes),
      hash: hexOf(hash),
      signatures: signers.map(({ signer }) => hexOf(signer.sign(hash))),
    }
  })
  return {
    about: 'Written by test/support/vectors/ethereum-vectors.ts; docs/guides/ethereum.md has the formats.',
    genesisHash,
    validators: signers.map(({ seed, voter, signer }) => {
      const input = signingInput({ kind: 'ethereum-address', genesisHash, bytes: signer.address })
      return {
        votingSeed: hexOf(seed),
        votingKey: voter.publicKey,
        address: hexOf(signer.address),
        card: hexOf(voter.sign(input)),
      }
    }),
    list: {
      height: 2 ** 40,
      threshold: 2 ** 32 + 1,
      attesters: attesters.map(({ address, power }) => ({ address: hexOf(address), power })),
      bytes: hexOf(list),
    },
    statements,
  }
}

if (import.meta.main)
  writeFileSync(ethereumVectorsPath, `${JSON.stringify(makeEthereumVectors(), null, 1)}\n`)
