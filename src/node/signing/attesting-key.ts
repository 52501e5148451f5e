// The key by which a validator signs for contracts on Ethereum (docs/ethereum.md). It follows from the voting seed, and stays
// in the process that has that seed.
import { createSigner, signingInput } from '../../crypto/native/index.ts'
import { createEthereumSigner, statementHash } from '../../crypto/portable/ethereum.ts'
import type { AttestingKey } from '../../replica/ports.ts'
import type { SignerClient } from '../../signer/index.ts'
import type { Hash } from '../../types/index.ts'

export function attestingKeyOf(votingSeed: Uint8Array, genesisHash: Hash): AttestingKey {
  const { address, sign } = createEthereumSigner(votingSeed)
  const input = signingInput({ kind: 'ethereum-address', genesisHash, bytes: address })
  return {
    address,
    card: createSigner(votingSeed).sign(input),
    sign: async (kind, bytes) => sign(statementHash(kind, genesisHash, bytes)),
  }
}

/** The key of a signer apart. */
export async function attestingKeyAt(
  signer: Pick<SignerClient, 'ask' | 'awayReason'>,
): Promise<AttestingKey> {
  return {
    ...(await signer.ask('card', {})),
    sign: async (kind, bytes) => {
      // Strangers cause these questions, and must not fill the line in which votes wait for the signer.
      if (signer.awayReason !== undefined) throw new Error(signer.awayReason)
      return signer.ask('attest', { kind, bytes })
    },
  }
}
