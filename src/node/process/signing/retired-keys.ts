// The voting keys that rotations have replaced. They sign no votes, but still open the messages that were sealed for them,
// and hand Ethereum contracts over to the next attester list.
import { basename } from 'node:path'
import { publicKeyOf } from '../../../core/crypto/native/index.ts'
import { retiredHomes } from '../../../state/home/key-rotation.ts'
import { hasKeys, readVotingKeys } from '../../../state/home/keys.ts'
import type { AttestingKey, Log } from '../../replica/ports.ts'
import type { Hash, PublicKey } from '../../../core/types/index.ts'
import { errorMessage } from '../../../util/errors.ts'
import { deriveAttestingKey } from './attesting-key.ts'
import { deriveOpeningKey, type OpeningKey } from './opening-key.ts'

export interface RetiredKey {
  /** Its directory in `keys/retired`. */
  readonly name: string
  readonly isDeleted: () => boolean
  /** Undefined if the file cannot be read, which must not keep the validator down. */
  readonly key?: {
    readonly votingKey: PublicKey
    readonly open: OpeningKey
    readonly attestingKey: AttestingKey
  }
}

/** @param own the present key, of which an interrupted rotation leaves a copy. */
export function openRetiredKeys(
  home: string,
  genesisHash: Hash,
  own: PublicKey,
  log: Pick<Log, 'warn'>,
): RetiredKey[] {
  return retiredHomes(home).flatMap((path): RetiredKey | [] => {
    const directory = { name: basename(path), isDeleted: () => !hasKeys(path) }
    try {
      const { votingSeed } = readVotingKeys(path)
      const votingKey = publicKeyOf(votingSeed)
      const [open, attestingKey] = [
        deriveOpeningKey(votingSeed, genesisHash),
        deriveAttestingKey(votingSeed, genesisHash),
      ]
      return votingKey === own ? [] : { ...directory, key: { votingKey, open, attestingKey } }
    } catch (error) {
      log.warn({ path, reason: errorMessage(error) }, 'cannot read a retired key')
      return directory
    }
  })
}
