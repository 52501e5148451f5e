// Loads the user's trust root: the genesis file and any later validator set changes.
import { readSentFile } from '../state/home/sent-json.ts'
import {
  checkpointType,
  type Trust,
  trustCheckpoint,
  trustGenesis,
  type Verdict,
  verifySets,
} from '../proofs/index.ts'
import { refusalMessages } from '../proofs/refusal-messages.ts'
import { Failure, UsageError } from './errors.ts'

/** @throws UsageError if the file is not a genesis file; also throws read errors. */
export function readTrust(path: string): Trust {
  const trust = trustGenesis(readSentFile(path, 'genesis'))
  if (!trust.ok) throw new UsageError(`${path}: ${trust.reason}`)
  return trust.value
}

/** The genesis file, and the checkpoint in the file that the user has named as one. @throws UsageError, Failure */
export function readCheckpointTrust(genesis: string, checkpoint: string | undefined): Trust {
  const trust = readTrust(genesis)
  if (checkpoint === undefined) return trust
  return trustIn(checkpoint, trustCheckpoint({ trust, checkpoint: readSentFile(checkpoint, 'proof') }))
}

/** Adds the validator set changes in these files, each proven by the sets already known. @throws Failure */
export function addSets(trust: Trust, paths: readonly string[]): Trust {
  let known = trust
  for (const path of paths) {
    const proof = readSentFile(path, 'proof')
    if (proof.includes(checkpointType))
      throw new Failure(
        `${path}: this is a checkpoint, which proves nothing; pass it as --checkpoint only if you trust its source`,
      )
    known = trustIn(path, verifySets({ trust: known, proof }))
  }
  return known
}

function trustIn(path: string, verdict: Verdict<{ readonly trust: Trust }>): Trust {
  if (verdict.ok) return verdict.trust
  throw new Failure(`${path}: ${verdict.reason}: ${refusalMessages[verdict.reason]}`)
}

/** Long-range attack warning, for clients that start from genesis or have been offline across major validator set
 *  changes. */
export const outgrownWarning =
  'The validator set has changed so much that former validators could sign an alternative history (a long-range attack). Compare a recent block with a trusted operator, or start from their "diseq checkpoint".'
