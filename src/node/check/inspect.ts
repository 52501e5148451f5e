// Read-only summary of a stopped node's home, for display: its height, pending messages and signatures.
import { type FinalBlock, isTrailer } from '../../core/codec/index.ts'
import { publicKeyOf } from '../../core/crypto/native/index.ts'
import { loadConfig } from '../../state/home/config.ts'
import { readGenesisFile } from '../../state/home/genesis.ts'
import { readIdentity } from '../../state/home/home.ts'
import { HomeError } from '../../state/home/home-error.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { hasNodeKeyAlone } from '../../state/home/keys.ts'
import { ValidatorSets } from '../replica/index.ts'
import {
  ChainStore,
  findPeers,
  LevelStore,
  messagesOf,
  NodeRecordFile,
  PeerFile,
  type SigningHalt,
  SigningRecord,
} from '../../state/storage/index.ts'
import { exists } from '../../state/storage/whole-file.ts'
import type { Genesis, Height, SequencedMessage, ValidatorIndex } from '../../core/types/index.ts'
import { withWritable } from './snapshot.ts'

export interface HomeView {
  readonly genesis: Genesis
  /** A remote signer holds the voting key and the signing record. */
  readonly hasSigner: boolean
  readonly validator: ValidatorIndex | undefined
  readonly tip: {
    readonly height: Height
    readonly id: string
    readonly time: number
    readonly stateRoot: string
  }
  readonly pool: { readonly batchCount: number; readonly messageCount: number; readonly sizeBytes: number }
  /** Validators with evidence against them. */
  readonly caught: readonly ValidatorIndex[]
  readonly peers: readonly { readonly peerId: string; readonly addresses: readonly string[] }[]
  /** Number of the last signature that the database depends on. */
  readonly databaseSigningNumber: number
  /** Undefined for a node that has never been a validator. */
  readonly record:
    | {
        readonly isMissing: boolean
        readonly number: number
        /** Signatures since the record was created or its last recovery started. */
        readonly count: number
        readonly signFrom: Height
        readonly awaitsFloor: boolean
        /** Why signing is disabled until `diseq signing resume`. */
        readonly halted?: SigningHalt
        readonly last: readonly { readonly number: number; readonly kind: string; readonly height: Height }[]
      }
    | undefined
}

interface StoredBlockView {
  readonly final: FinalBlock
  readonly messages: readonly SequencedMessage[]
}

/** @throws HomeError for a home without genesis, keys or database; StorageError `home-locked` while its node runs;
 *  `format-too-old` for a database of an earlier version. */
export function inspectHome(home: string): Promise<HomeView> {
  // A remote signer holds the validator's keys and record. Its address may be set only in the service's environment.
  const hasSigner = loadConfig({ home, flags: {}, env: {} }).signer !== undefined || hasNodeKeyAlone(home)
  const identity = hasSigner ? undefined : readIdentity(home)
  const votingKey = identity === undefined ? undefined : publicKeyOf(identity.keys.votingSeed)
  return withStore(home, async (store, genesis, level) => {
    const sets = await ValidatorSets.of(genesis, store)
    const isRegistered = votingKey !== undefined && sets.indexOf(votingKey) !== undefined
    const final = await store.readFinal(store.tip.height)
    const header = final?.block.header
    const pool = await store.loadPool()
    const logged = (await store.loadLog()).flatMap(({ messages }) => messages)
    return {
      genesis,
      hasSigner,
      validator: votingKey === undefined ? undefined : sets.voterAt(store.tip.height + 1, votingKey),
      tip: {
        height: store.tip.height,
        id: store.tip.blockId,
        time: header?.time ?? genesis.time,
        stateRoot: header?.stateRoot ?? '',
      },
      pool: {
        batchCount: pool.length,
        messageCount:
          logged.length +
          pool.flatMap(({ batch }) => batch.messages).filter((message) => !isTrailer(message)).length,
        sizeBytes: pool.reduce((total, { batch }) => total + batch.bytes.length, 0),
      },
      caught: [...new Set((await store.loadEvidence()).map(({ validator }) => validator))],
      peers: await findPeers(level, new PeerFile(homePaths(home).peers)),
      databaseSigningNumber: store.signingNumber,
      record: identity === undefined || !isRegistered ? undefined : await recordView(home, identity),
    }
  })
}

/** Returns a stored block; undefined if there is none at this height. @throws as `inspectHome`. */
export function inspectBlock(home: string, height: Height): Promise<StoredBlockView | undefined> {
  return withStore(home, async (store) => {
    const final = await store.readFinal(height)
    return final === undefined ? undefined : { final, messages: messagesOf(final) }
  })
}

type Identity = ReturnType<typeof readIdentity>

async function withStore<T>(
  home: string,
  visit: (store: ChainStore, genesis: Genesis, level: LevelStore) => Promise<T>,
): Promise<T> {
  const { database, genesis: genesisPath } = homePaths(home)
  const genesis = readGenesisFile(genesisPath)
  // Opening the database would create one.
  if (!exists(database)) {
    throw new HomeError('missing', `${database}: no database yet; the node has never run`)
  }
  return withWritable(database, async (directory) => {
    const level = await LevelStore.open(directory)
    try {
      return await visit(await ChainStore.open({ store: level, genesis, isReadOnly: true }), genesis, level)
    } finally {
      await level.close()
    }
  })
}

async function recordView(
  home: string,
  { genesis, keys }: Identity,
): Promise<NonNullable<HomeView['record']>> {
  const file = new NodeRecordFile(homePaths(home).signingRecord)
  // A signer may be writing to the file, so what looks like a torn line may be an append in progress.
  const readOnly = { read: () => file.read(), append: async () => {}, replace: async () => {} }
  const record = await SigningRecord.open({
    file: readOnly,
    genesisHash: genesis.hash,
    faultModel: genesis.faultModel,
    votingKey: publicKeyOf(keys.votingSeed),
    sign: () => {
      throw new Error('nothing is signed here')
    },
  })
  const { isMissing, number, first, gap, halted } = record
  const last = record
    .entries()
    .map(({ number, subject }) => ({ number, kind: subject.kind, height: subject.height }))
  return {
    isMissing,
    number,
    count: record.signatureCount,
    signFrom: first,
    awaitsFloor: gap !== undefined,
    ...(halted === undefined ? {} : { halted }),
    last,
  }
}
