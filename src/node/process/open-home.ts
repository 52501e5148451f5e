// Opens the state in a node's home directory: the database, the validator sets and the signing keys.
import { checkAccessSettings, markUpgraded } from '../../state/home/access-checks.ts'
import { checkpointIn } from '../../state/home/checkpoint.ts'
import { checkFaultModel, type Settings } from '../../state/home/config.ts'
import { readGenesisFile } from '../../state/home/genesis.ts'
import { type HomePaths, homePaths } from '../../state/home/home.ts'
import { readNodeSeed } from '../../state/home/keys.ts'
import type { NodeConfig } from '../../state/home/options.ts'
import { makeHomePrivate } from '../../state/home/privacy.ts'
import { readSentFile } from '../../state/home/sent-json.ts'
import { ValidatorSets } from '../replica/index.ts'
import type { Log } from '../replica/ports.ts'
import {
  type ChainStore,
  type LevelStore,
  type NamespaceIndex,
  NodeRecordFile,
  type OldDatabase,
  type PeerFile,
} from '../../state/storage/index.ts'
import type { Checkpoint, Genesis } from '../../core/types/index.ts'
import { openDatabase } from './history/open-database.ts'
import type { NodeMetrics } from './metrics/node-metrics.ts'
import { timedFile } from './metrics/timed-storage.ts'
import { openFileLimit, sharesOf } from './open-files.ts'
import type { Parts } from './parts.ts'
import { type LocalIdentity, openSigning, type Role } from './signing/own-keys.ts'
import { reachSigner } from './signing/remote-signer.ts'
import { openRetiredKeys, type RetiredKey } from './signing/retired-keys.ts'
import type { SlowStart } from './slow-start.ts'
import type { DiskStall } from './health/disk-stall.ts'

export interface NodeOptions {
  readonly home: string
  readonly settings: Settings
  /** A logger with a pino-style `level`, which the operator may change at runtime. */
  readonly log: Log & { level?: string }
  /** Aborting it stops the node, even during startup. */
  readonly signal?: AbortSignal
  /** Answers probes until the API listens. */
  readonly slowStart?: Pick<SlowStart, 'onProgress' | 'end'>
}

/** Context passed to the functions that start the node's components. */
interface NodeContext extends NodeOptions {
  /** That of `settings`. */
  readonly config: NodeConfig
  readonly metrics: NodeMetrics
  readonly stall: DiskStall
  readonly parts: Parts
  /** Shuts down after a fatal error, before the error can cause harm. */
  readonly fail: (error: unknown) => void
}

export interface OpenHome extends NodeContext {
  readonly paths: HomePaths
  readonly localIdentity: LocalIdentity
  readonly genesis: Genesis
  readonly genesisText: string
  /** The files that hold `store`. */
  readonly level: LevelStore
  readonly store: ChainStore
  /** A damaged database that was moved aside and is being salvaged, if any. */
  readonly old: OldDatabase | undefined
  readonly peerFile: PeerFile
  readonly namespaces: NamespaceIndex
  readonly checkpoint: Checkpoint | undefined
  readonly sets: ValidatorSets
  readonly role: Role
  readonly retiredKeys: readonly RetiredKey[]
  /** The process's open file limit. */
  readonly fileLimit: number
}

/** @throws HomeError or StorageError. */
export async function openHome(node: NodeContext): Promise<OpenHome> {
  const { home, log, metrics, parts, fail } = node
  const fileLimit = openFileLimit()
  const paths = homePaths(home)
  const genesis = readGenesisFile(paths.genesis)
  checkFaultModel(node.config, genesis.faultModel)
  const localIdentity = { genesis, keys: { nodeSeed: readNodeSeed(home) } }
  await checkAccessSettings(home, node.settings)
  try {
    markUpgraded(home)
  } catch (error) {
    log.warn({ error }, 'cannot record that the home is upgraded')
  }
  const { level, store, old, peerFile, namespaces } = await openDatabase({
    home,
    localIdentity,
    log,
    maxOpenFiles: sharesOf(fileLimit).database,
    keepsAllBlocks: node.config.history === 'all',
    onFailure: fail,
    onProgress: node.slowStart?.onProgress,
    onWrite: metrics.onWrite('database'),
    onWriteStart: node.stall.tracker('the database'),
    onOpen: (close) => parts.add(close),
  })
  makeHomePrivate(home)
  const genesisText = readSentFile(paths.genesis, 'genesis')
  const checkpoint = checkpointIn(paths)
  const sets = await ValidatorSets.of(genesis, store, checkpoint)
  const role = await openRole(node, { path: paths.signingRecord, localIdentity, store, sets })
  return {
    ...node,
    paths,
    localIdentity,
    genesis,
    genesisText,
    level,
    store,
    old,
    peerFile,
    namespaces,
    checkpoint,
    sets,
    role,
    retiredKeys: openRetiredKeys(home, genesis.hash, role.keys.votingKey, log),
    fileLimit,
  }
}

/** Opens the keys and the signing record, or connects to the remote signer that holds them. */
function openRole(
  { home, config, log, metrics, stall, parts, fail }: NodeContext,
  { path, ...known }: Pick<OpenHome, 'localIdentity' | 'store' | 'sets'> & { readonly path: string },
): Promise<Role> {
  if (config.signer !== undefined) {
    return reachSigner({
      ...known,
      address: config.signer,
      missingBlockPath: homePaths(home).missingBlock,
      log,
      onOpen: (close) => parts.add(close),
      onFatal: fail,
    })
  }
  const file = timedFile(
    new NodeRecordFile(path),
    metrics.onWrite('signing-record'),
    stall.tracker('the signing record'),
  )
  return openSigning({ ...known, home, path, file, log, onLocked: (unlock) => parts.add(unlock) })
}
