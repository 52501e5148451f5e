// Resolves a fork on a stopped node (protocol X1): reports the two final blocks and follows the one that the operator
// chooses. If the node has the other block, its database is moved aside and it resyncs.
import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { publicKeyOf } from '../../core/crypto/native/index.ts'
import { ChainStore, type Fork, ForkFile, LevelStore, readRecord } from '../storage/index.ts'
import { exists, freeName } from '../storage/whole-file.ts'
import type { BlockId, Genesis, Height } from '../../core/types/index.ts'
import { readIdentity } from './home.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { readFile } from './text.ts'

interface KnownFork {
  readonly genesis: Genesis
  readonly fork: Fork
  /** This node's block at that height, if any. */
  readonly own: BlockId | undefined
  /** The highest height at which this validator voted to finalize (protocol X3); 0 if it never did. */
  readonly finalizedTo: Height
}

/** Returns the unresolved fork, or else the latest one; undefined if the node has seen none.
 *  @throws HomeError; StorageError `home-locked` while the node is running. */
export async function readFork(home: string): Promise<KnownFork | undefined> {
  const { genesis } = readIdentity(home)
  const paths = homePaths(home)
  const forks = await new ForkFile(paths.forks).load()
  const fork = forks.find(({ followed }) => followed === undefined) ?? forks.at(-1)
  if (fork === undefined) return undefined
  const finalizedTo = finalizedBy(home)
  if (!exists(paths.database)) return { genesis, fork, own: undefined, finalizedTo }
  const level = await LevelStore.open(paths.database)
  try {
    const store = await ChainStore.open({ store: level, genesis, isReadOnly: true })
    return { genesis, fork, own: store.readFinalization(fork.height)?.blockId, finalizedTo }
  } finally {
    await level.close()
  }
}

function finalizedBy(home: string): Height {
  const { genesis, keys } = readIdentity(home)
  const { signingRecord } = homePaths(home)
  if (!exists(signingRecord)) return 0
  const owner = {
    genesisHash: genesis.hash,
    faultModel: genesis.faultModel,
    votingKey: publicKeyOf(keys.votingSeed),
  }
  const { lines } = readRecord(owner, readFile(signingRecord))
  const heights = lines
    .filter(({ subject }) => subject.kind === 'finalize')
    .map(({ subject }) => subject.height)
  return Math.max(0, ...heights)
}

/** Resolves the fork in favor of a block. If the node had the other block, returns the old database's new path.
 *  @param name the block's id, or a prefix of at least eight digits.
 *  @throws the same errors as `readFork`. */
export async function followBlock(home: string, name: string): Promise<string | undefined> {
  const known = await readFork(home)
  if (known === undefined)
    throw new HomeError('missing', `${home}: this node has not seen a fork; nothing was changed`)
  const { fork, own } = known
  const digits = name.trim().toLowerCase().replace(/^0x/, '')
  const ids = fork.finalizations.map(({ blockId }) => blockId)
  const named = digits.length < 8 ? [] : ids.filter((id) => id.startsWith(digits))
  const [followed] = named
  if (followed === undefined || named.length > 1) {
    throw new HomeError(
      'contradiction',
      `${name}: not one of the two final blocks at height ${fork.height}: ${ids.join(' and ')}`,
    )
  }
  const paths = homePaths(home)
  const aside =
    own === undefined || own === followed ? undefined : freeName(`${paths.database}-left-at-${fork.height}`)
  // Move the database first, so that a crash between the two steps leaves the fork unresolved.
  if (aside !== undefined) {
    renameSync(paths.database, aside)
    // If `database` is a symlink, recreate its target. A dangling symlink would be mistaken for an unmounted disk.
    if (paths.database !== join(home, 'database')) mkdirSync(paths.database)
  }
  const file = new ForkFile(paths.forks)
  const forks = await file.load()
  await file.save(forks.map((each) => (each.height === fork.height ? { ...each, followed } : each)))
  return aside
}
