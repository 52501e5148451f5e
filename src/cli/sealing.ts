// Loads the trust root for `diseq send --opens-at` and `diseq open`.
import { nativeCrypto } from '../home/senders.ts'
import type { Trust } from '../proofs/index.ts'
import { UsageError } from './errors.ts'
import { addSets, readTrust } from './genesis-trust.ts'

export function loadSealingTrust({
  genesis,
  checkpoint,
}: {
  readonly genesis?: string
  readonly checkpoint?: string
}): Trust & typeof nativeCrypto {
  // If the node supplied the validator set, it could substitute its own keys and decrypt the message.
  if (genesis === undefined)
    throw new UsageError('--opens-at requires --genesis, because the message is encrypted for its validators')
  return { ...addSets(readTrust(genesis), checkpoint === undefined ? [] : [checkpoint]), ...nativeCrypto }
}
