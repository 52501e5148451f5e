// Reads the genesis file that a command's user trusts, and the changes of the validators since.
import { readSentFile } from '../home/sent-json.ts'
import { type Trust, trustCheckpoint, trustGenesis, verifySets } from '../proofs/index.ts'
import { refusalSentences } from '../proofs/refusal-sentences.ts'
import { Failure, UsageError } from './errors.ts'

/** @throws UsageError if the file is not a genesis, and errors of reading it. */
export function readTrust(path: string): Trust {
  const trust = trustGenesis(readSentFile(path, 'genesis'))
  if (!trust.ok) throw new UsageError(`${path}: ${trust.reason}`)
  return trust.value
}

/** Adds the validator sets of these files. A checkpoint is trusted; other changes need a proof by the sets known so
 *  far. @throws Failure if one does not fit. */
export function addSets(trust: Trust, paths: readonly string[]): Trust {
  let known = trust
  for (const path of paths) {
    const text = readSentFile(path, 'proof')
    const isCheckpoint = /"type"\s*:\s*"diseq\/1\/checkpoint"/.test(text)
    const verdict = isCheckpoint
      ? trustCheckpoint({ trust: known, checkpoint: text })
      : verifySets({ trust: known, proof: text })
    if (!verdict.ok) throw new Failure(`${path}: ${verdict.reason}: ${refusalSentences[verdict.reason]}`)
    known = verdict.trust
  }
  return known
}

/** Warning for clients that begin at genesis, or were away, although former validators could forge the blocks since. */
export const outgrownWarning =
  'The validator set has changed so much that former validators could sign an alternative history (a long-range attack). Compare a recent block with a trusted operator, or start from their "diseq checkpoint".'
