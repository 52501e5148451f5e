// What a reading command verifies against: `--genesis`, or else the genesis file of its home.
import { accessSync, constants } from 'node:fs'
import { Option } from 'commander'
import { homePaths } from '../state/home/home-paths.ts'
import { nativeCrypto } from '../state/home/senders.ts'
import { isThere } from '../state/home/text.ts'
import type { Trust } from '../proofs/index.ts'
import { folder } from './command.ts'
import { readCheckpointTrust, readTrust } from './genesis-trust.ts'
import type { Terminal } from './terminal.ts'

export interface RootOptions {
  readonly genesis?: string | undefined
  readonly home?: string | undefined
}

export interface TrustRoots {
  readonly genesisFile: string
  /** The trust for a read that starts at a height, or at the latest block. A node that has joined from a checkpoint may be
   *  unable to prove earlier validator sets, so the home's checkpoint counts for the blocks after its own. */
  at(height?: number, time?: number): Trust
  /** The trust for a proof that starts and ends at one block. The checkpoint also counts for the earlier blocks of its
   *  validator set. */
  ofBlock(height?: number): Trust
}

export function genesisOption(): Option {
  const description =
    "verify against this genesis file, from a trusted source (default: the home's; without one, trust the node)"
  return new Option('--genesis <file>', description)
}

/** Undefined if the command has no genesis file. @throws UsageError for an invalid one. */
export function trustRootsOf({ genesis, home }: RootOptions, { env }: Terminal): TrustRoots | undefined {
  if (genesis !== undefined) return rootsOf(genesis, undefined)
  const given = home ?? (env.DISEQ_HOME ? folder(env.DISEQ_HOME) : undefined)
  const paths = given === undefined ? undefined : homePaths(given)
  // A server sets DISEQ_HOME for all of its users, most of whom may not read that directory.
  if (paths === undefined || !(home === undefined ? isReadable(paths.genesis) : isThere(paths.genesis)))
    return undefined
  return rootsOf(paths.genesis, isThere(paths.checkpoint) ? paths.checkpoint : undefined)
}

function rootsOf(genesisFile: string, checkpointFile: string | undefined): TrustRoots {
  const first = readTrust(genesisFile)
  const later = checkpointFile === undefined ? first : readCheckpointTrust(genesisFile, checkpointFile)
  const { height: ownHeight = 0, time: ownTime = 0 } = later.checkpoint ?? {}
  const choose = (isLater: boolean): Trust => ({ ...(isLater ? later : first), ...nativeCrypto })
  return {
    genesisFile,
    at: (height = Infinity, time = 0) => choose(height > ownHeight || time > ownTime),
    ofBlock: (height = Infinity) => choose(height >= (later.sets[0]?.from ?? 1)),
  }
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK)
    return true
  } catch {
    return false
  }
}
