// Loads the checkpoint in a node's home: a block that the operator trusts out of band, such as from another operator's
// `diseq checkpoint`. It protects a node that syncs from genesis against long-range attacks with former validators'
// keys.
import { HomeError } from './home-error.ts'
import type { HomePaths } from './home-paths.ts'
import { readSentFile } from './sent-json.ts'
import { isThere } from './text.ts'
import { trustCheckpoint, trustGenesis } from '../../proofs/index.ts'
import type { Checkpoint } from '../../core/types/index.ts'

/** A home's checkpoint; undefined if it has none. @throws as `readCheckpoint` */
export function checkpointIn({ checkpoint, genesis }: HomePaths): Checkpoint | undefined {
  return isThere(checkpoint) ? readCheckpoint(checkpoint, readSentFile(genesis, 'genesis')) : undefined
}

/** Reads a checkpoint and verifies that it belongs to this genesis.
 *  @throws HomeError `wrong-file` or `missing`, naming the file. */
export function readCheckpoint(path: string, genesisText: string): Checkpoint {
  const wrong = (reason: string) => new HomeError('wrong-file', `${path}: ${reason}`)
  const trust = trustGenesis(genesisText)
  if (!trust.ok) throw wrong(`cannot read the genesis file next to it: ${trust.reason}`)
  const verdict = trustCheckpoint({ trust: trust.value, checkpoint: readSentFile(path, 'checkpoint') })
  if (!verdict.ok) {
    const reason =
      verdict.reason === 'other-chain' ? 'this checkpoint belongs to another chain' : 'not a valid checkpoint'
    throw wrong(`${reason}: ${verdict.detail ?? verdict.reason}`)
  }
  const { checkpoint, sets, genesis } = verdict.trust
  const [first] = sets
  if (checkpoint === undefined || first === undefined) throw new Error('the checkpoint has no block')
  const { height, id } = checkpoint
  if (height === 0 && id !== (genesis.hash as string))
    throw wrong('the id of block 0 must be the genesis hash')
  return { height, blockId: id, from: first.from, set: first.set }
}
