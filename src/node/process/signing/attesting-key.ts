// The key with which a validator signs attestations for Ethereum contracts (docs/guides/ethereum.md). It is derived from the
// voting seed and never leaves the process that holds the seed.
import { createSigner, signingInput } from '../../../core/crypto/native/index.ts'
import { createEthereumSigner, statementHash } from '../../../core/crypto/portable/ethereum.ts'
import type { AttestingKey } from '../../replica/ports.ts'
import type { SignerClient } from '../../signer/index.ts'
import type { Hash } from '../../../core/types/index.ts'

export function deriveAttestingKey(votingSeed: Uint8Array, genesisHash: Hash): AttestingKey {
  const { address, sign } = createEthereumSigner(votingSeed)
  const input = signingInput({ kind: 'ethereum-address', genesisHash, bytes: address })
  return {
    address,
    card: createSigner(votingSeed).sign(input),
    sign: async (kind, bytes) => sign(statementHash(kind, genesisHash, bytes)),
  }
}

/** Returns the attesting key held by a remote signer. */
export async function attestingKeyAt(
  signer: Pick<SignerClient, 'ask' | 'unreachableReason'>,
): Promise<AttestingKey> {
  return {
    ...(await signer.ask('card', {})),
    sign: async (kind, bytes) => {
      // Untrusted peers trigger these requests, so they must not fill the queue in which votes wait for the signer.
      if (signer.unreachableReason !== undefined) throw new Error(signer.unreachableReason)
      return signer.ask('attest', { kind, bytes })
    },
  }
}
