// Loads the user's trust root: the genesis file and any later validator set changes.
import { readSentFile } from '../home/sent-json.ts'
import { type Trust, trustCheckpoint, trustGenesis, verifySets } from '../proofs/index.ts'
import { refusalMessages } from '../proofs/refusal-messages.ts'
import { Failure, UsageError } from './errors.ts'

/** @throws UsageError if the file is not a genesis file; also throws read errors. */
export function readTrust(path: string): Trust {
  const trust = trustGenesis(readSentFile(path, 'genesis'))
  if (!trust.ok) throw new UsageError(`${path}: ${trust.reason}`)
  return trust.value
}

/** Adds the validator sets in these files. A checkpoint is trusted as is; other changes must be proven by the sets
 *  already known. @throws Failure if a file does not verify. */
export function addSets(trust: Trust, paths: readonly string[]): Trust {
  let known = trust
  for (const path of paths) {
    const text = readSentFile(path, 'proof')
    const isCheckpoint = /"type"\s*:\s*"diseq\/1\/checkpoint"/.test(text)
    // Otherwise a forger's "set chain" could replace the checkpoint that the user trusts.
    if (isCheckpoint && known.checkpoint !== undefined)
      throw new Failure(`${path}: this is a second checkpoint; pass only the one that you trust`)
    const verdict = isCheckpoint
      ? trustCheckpoint({ trust: known, checkpoint: text })
      : verifySets({ trust: known, proof: text })
    if (!verdict.ok) throw new Failure(`${path}: ${verdict.reason}: ${refusalMessages[verdict.reason]}`)
    known = verdict.trust
  }
  return known
}

/** Long-range attack warning, for clients that start from genesis or have been offline across major validator set
 *  changes. */
export const outgrownWarning =
  'The validator set has changed so much that former validators could sign an alternative history (a long-range attack). Compare a recent block with a trusted operator, or start from their "diseq checkpoint".'
