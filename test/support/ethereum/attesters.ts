// Validators of a test chain that sign for contracts on Ethereum.
import { encodeAttesters, hexToBytes, rulesOfSet } from '../../../src/core/codec/index.ts'
import type { StatementKind } from '../../../src/core/crypto/domain.ts'
import {
  createEthereumSigner,
  type EthereumSigner,
  statementHash,
} from '../../../src/core/crypto/portable/ethereum.ts'
import type { FaultModel, Hash, ValidatorSet } from '../../../src/core/types/index.ts'

export interface Signed {
  readonly address: Uint8Array
  readonly signature: Uint8Array
}

export class TestAttesters {
  readonly signers: readonly EthereumSigner[]
  readonly #genesis: { readonly hash: Hash; readonly faultModel: FaultModel }

  constructor(
    genesis: { readonly hash: Hash; readonly faultModel: FaultModel },
    seeds: readonly Uint8Array[],
  ) {
    this.#genesis = genesis
    this.signers = seeds.map(createEthereumSigner)
  }

  /** The list of a set whose validators all attest. */
  listOf(set: ValidatorSet, height: number): Uint8Array {
    const { quorum, strong } = rulesOfSet(set, this.#genesis.faultModel).thresholds
    const attesters = set.validators.flatMap(({ power }, at) => {
      const address = this.signers[at]?.address
      return power > 0 && address !== undefined ? [{ address, power }] : []
    })
    return encodeAttesters({ height, threshold: strong ?? quorum }, attesters)
  }

  sign(
    kind: StatementKind,
    bytes: Uint8Array,
    { by, genesisHash = this.#genesis.hash }: { readonly by: readonly number[]; readonly genesisHash?: Hash },
  ): Signed[] {
    const hash = statementHash(kind, genesisHash, bytes)
    return by.flatMap((at) => {
      const signer = this.signers[at]
      return signer === undefined ? [] : [{ address: signer.address, signature: signer.sign(hash) }]
    })
  }
}

/** Signatures as a contract takes them: ascending by address. */
export function inOrder(signed: readonly Signed[]): Uint8Array {
  const sorted = [...signed].sort((a, b) => Buffer.compare(a.address, b.address))
  return Buffer.concat(sorted.map(({ signature }) => signature))
}

export function wordOf(hash: string): { readonly word: Uint8Array } {
  return { word: hexToBytes(hash) }
}
