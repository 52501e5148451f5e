// Settles a fork of a stopped node (protocol X1): says which two blocks are final, and goes on with the one that the
// operator names. If the node has the other one, its database is put aside, and the node fetches the chain again.
import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { publicKeyOf } from '../crypto/native/index.ts'
import { ChainStore, type Fork, ForkFile, LevelStore, readRecord } from '../storage/index.ts'
import type { BlockId, Genesis, Height } from '../types/index.ts'
import { readIdentity } from './home.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { readFile } from './text.ts'

interface KnownFork {
  readonly genesis: Genesis
  readonly fork: Fork
  /** The block that this node has at that height; undefined without one. */
  readonly own: BlockId | undefined
  /** The highest height for which this validator has voted to finalize a block (protocol X3); 0 if it never did. */
  readonly finalizedTo: Height
}

/** The fork that waits for a decision, or else the last one; undefined if the node met none.
 *  @throws HomeError; StorageError `home-locked` while the node runs. */
export async function readFork(home: string): Promise<KnownFork | undefined> {
  const { genesis } = readIdentity(home)
  const paths = homePaths(home)
  const forks = await new ForkFile(paths.forks).load()
  const fork = forks.find(({ followed }) => followed === undefined) ?? forks.at(-1)
  if (fork === undefined) return undefined
  const finalizedTo = finalizedBy(home)
  if (!existsSync(paths.database)) return { genesis, fork, own: undefined, finalizedTo }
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
  if (!existsSync(signingRecord)) return 0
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

/** Lets the node go on with a block of the fork. Returns the folder with the old database if it had the other one.
 *  @param name the block's id, or at least its first eight digits. @throws as `readFork`. */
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
  // First, so that a crash between the two leaves a node that still waits for the decision.
  if (aside !== undefined) {
    renameSync(paths.database, aside)
    // A link that leads nowhere counts as one to a disk that is not mounted.
    if (paths.database !== join(home, 'database')) mkdirSync(paths.database)
  }
  const file = new ForkFile(paths.forks)
  const forks = await file.load()
  await file.save(forks.map((each) => (each.height === fork.height ? { ...each, followed } : each)))
  return aside
}

function freeName(path: string): string {
  let free = path
  for (let count = 2; existsSync(free); count += 1) free = `${path}-${count}`
  return free
}
