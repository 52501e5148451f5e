// Opens a stopped node's signing record, for operators who move or repair a validator. The database is opened first,
// for two reasons: its lock keeps the node from starting, and its signing number shows whether the record is an
// outdated copy.
import { publicKeyOf } from '../../core/crypto/native/index.ts'
import {
  checkAgainstDatabase,
  giveBack,
  LevelStore,
  lockRecord,
  NodeRecordFile,
  type RecordFile,
  readServedSets,
  readSigningNumber,
  SigningRecord,
  StorageError,
} from '../storage/index.ts'
import { exists } from '../storage/whole-file.ts'
import type { Genesis, PublicKey } from '../../core/types/index.ts'
import { readGenesisFile } from './genesis.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { distrustWaitingKeys } from './key-rotation.ts'
import { readVotingKeys } from './keys.ts'

export interface OpenedRecord {
  readonly record: SigningRecord
  /** 0 if there is no database. */
  readonly databaseNumber: number
  /** Why a node would refuse to sign with this record; undefined if it would sign. */
  readonly problem: string | undefined
  /** Whether the key has voting power in the latest set that the database has, or else in the genesis file. */
  readonly isValidator: boolean
}

/** Runs `action` on the signing record in a validator's home.
 *  @param options.replacesDamaged set if `action` writes a new record and starts a recovery. A damaged record then
 *  counts as missing, and an unknown key is accepted, because its validator may have joined in blocks that this home
 *  lacks.
 *  @throws HomeError if the node is not a validator; StorageError `home-locked` while it is running. */
export async function withSigningRecord<T>(
  home: string,
  action: (opened: OpenedRecord) => Promise<T>,
  { replacesDamaged = false } = {},
): Promise<T> {
  const genesis = readGenesisFile(homePaths(home).genesis)
  // A remote signer's home may have no node key.
  const votingKey = publicKeyOf(readVotingKeys(home).votingSeed)
  const paths = homePaths(home)
  const database = exists(paths.database) ? await LevelStore.open(paths.database) : undefined
  let unlock = async () => {}
  let record: SigningRecord | undefined
  try {
    // The latest set lists every current and former validator.
    const sets = database === undefined ? [] : await readServedSets(database)
    const registry = sets.at(-1)?.set.validators ?? genesis.validators
    const isKnown =
      registry.some((validator) => validator.votingKey === votingKey) || exists(paths.signingRecord)
    if (!isKnown && !replacesDamaged)
      throw new HomeError(
        'wrong-keys',
        `${home}: not a validator of "${genesis.chainId}", so it has no signing record`,
      )
    unlock = await lockRecord(paths.signingRecord)
    record = await openRecord(home, { genesis, votingKey, replacesDamaged })
    const databaseNumber = database === undefined ? 0 : readSigningNumber(database)
    const problem = checkAgainstDatabase(record, databaseNumber)?.reason
    const isValidator = registry.some((each) => each.votingKey === votingKey && each.power > 0)
    return await action({ record, databaseNumber, problem, isValidator })
  } finally {
    await giveBack(record, unlock)
    await database?.close()
  }
}

/** Opens the signing record without the ability to sign. The caller must hold its lock. @throws StorageError */
export function openRecord(
  home: string,
  {
    genesis,
    votingKey,
    replacesDamaged,
  }: { genesis: Genesis; votingKey: PublicKey; replacesDamaged: boolean },
): Promise<SigningRecord> {
  const file: RecordFile = new NodeRecordFile(homePaths(home).signingRecord)
  const { hash: genesisHash, faultModel } = genesis
  const sign = () => {
    throw new Error('nothing is signed here')
  }
  const options = { genesisHash, faultModel, votingKey, nowMs: Date.now, sign }
  return SigningRecord.open({ ...options, file }).catch((error: unknown) => {
    if (!replacesDamaged || !isDamage(error)) throw error
    // Keep the damaged file until it is replaced: a node with no record at all might sign immediately.
    const asMissing: RecordFile = {
      read: async () => undefined,
      append: (bytes) => file.append(bytes),
      replace: (bytes) => file.replace(bytes),
      close: async () => file.close?.(),
    }
    return SigningRecord.open({ ...options, file: asMissing })
  })
}

/** Starts the signing recovery of a home that may be a copy of another. The new keys of an unfinished rotation may
 *  have signed in that other home too, so they are marked for a recovery of their own. */
export function startRecovery(
  home: string,
  { record, databaseNumber }: Pick<OpenedRecord, 'record' | 'databaseNumber'>,
  decision?: Parameters<SigningRecord['startRecovery']>[1],
): Promise<void> {
  distrustWaitingKeys(home)
  return record.startRecovery(databaseNumber, decision)
}

function isDamage(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'record-corrupted'
}
