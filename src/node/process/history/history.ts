// Implements the `history` option. Unless it is `all`, a node prunes old eras, and may use state sync to join the latest.
import { rm } from 'node:fs/promises'
import { type History, retentionMsOf } from '../../../state/home/history-option.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import type { Network } from '../../network/index.ts'
import {
  LastResort,
  StateSync,
  type StateSyncOptions,
  Pruning,
  type ChainReplica,
} from '../../replica/index.ts'
import { Bookmark, type ChainStore, LevelStore } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { systemClock } from '../clock.ts'
import { createTransport } from '../network-ports.ts'

/** Stops the node so that it restarts on the database that state sync downloaded. */
export class JoinedEra extends Error {
  readonly code = 'joined-era'

  constructor(height: Height) {
    super(`state sync: resuming from block ${height}, the last before the latest era`)
    this.name = 'JoinedEra'
  }
}

interface HistoryOptions
  extends Pick<StateSyncOptions, 'genesis' | 'checkpoint' | 'old' | 'signing' | 'log' | 'onFatal'> {
  readonly home: string
  readonly history: History
  readonly network: Network
  readonly replica: ChainReplica
  readonly store: ChainStore
  /** Called when state sync has completed its database. The node must then stop. */
  readonly onJoined: (joined: JoinedEra) => void
}

/** Starts state sync and pruning as configured. Returns a function that stops them. */
export function keepHistory(options: HistoryOptions): () => Promise<void> {
  const { home, history, old, network, onJoined } = options
  const directory = homePaths(home).joiningDatabase
  const prunes = history !== 'all'
  const retentionMs = retentionMsOf(history)
  const ageRecord = new Bookmark(homePaths(home).blockAges)
  // It would not cover the blocks from now on, if a period is set again.
  if (retentionMs === undefined) ageRecord.clear().catch(() => undefined)
  const common = {
    ...options,
    transport: createTransport(network),
    verifier: network.verifier,
    clock: systemClock,
  }
  const stateSync = new StateSync({
    ...common,
    isWanted: prunes,
    lastResort:
      retentionMs === undefined ? undefined : new LastResort({ ...common, isRepairing: old !== undefined }),
    openStore: async () => {
      await rm(directory, { recursive: true, force: true })
      return LevelStore.open(directory)
    },
    onJoined: (height) => onJoined(new JoinedEra(height)),
  })
  const parts = [
    ...(prunes || old !== undefined ? [stateSync] : []),
    ...(prunes ? [new Pruning({ ...common, retentionMs, ageRecord })] : []),
  ]
  for (const part of parts) part.start()
  return async () => {
    await Promise.all(parts.map((part) => part.stop()))
  }
}
