// Makes a checkpoint of a database's last block from its files, so that a backup needs neither the node nor its lock.
import { decodeHeader, setOfGenesis } from '../../../core/codec/index.ts'
import { sha256Hex } from '../../../core/crypto/native/index.ts'
import type { Checkpoint, Genesis, Height, TimeMs } from '../../../core/types/index.ts'
import { checked } from '../checked-store.ts'
import { checkGenesis } from '../format.ts'
import { allOf, heightKey, metaKeys } from '../keys.ts'
import { readFirstHeight } from '../pruning.ts'
import { decodeTip } from '../records.ts'
import { readServedSets, type StoredSet } from '../set-records.ts'
import { damaged } from './live-files.ts'
import { readerOf, readRecords } from './read-records.ts'

/** Undefined before block 1. @throws StorageError */
export async function readLastBlock(
  directory: string,
  genesis: Genesis,
): Promise<(Checkpoint & { readonly time: TimeMs }) | undefined> {
  const entries = readRecords(directory, [allOf('meta'), allOf('validatorSet')])
  const store = checked(readerOf(entries))
  const tip = store.get(metaKeys.tip)
  if (tip === undefined) return undefined
  checkGenesis(store, genesis)
  const { height, blockId } = decodeTip(tip)
  const key = heightKey('header', height)
  entries.push(...readRecords(directory, [{ gte: key, lt: heightKey('header', height + 1) }]))
  const bytes = store.get(key)
  const header = bytes && (sha256Hex(bytes) as string) === blockId ? decodeHeader(bytes) : undefined
  const stored = (await readServedSets(store)).findLast(({ from }) => from <= height + 1)
  const set = stored?.set ?? setOfGenesis(genesis)
  if (header?.ok !== true || header.value.nextValidatorsHash !== set.hash)
    throw damaged(directory, `the header or the validators of block ${height} are corrupted`)
  // Below its first block, a node may know only from its peers when the set took effect.
  const from = stored === undefined ? 1 : Math.max(stored.from, readFirstHeight(store))
  return { height, blockId, time: header.value.time, from, set }
}

/** The height and the validator sets of a database that a node may have open. @throws StorageError */
export async function readStoredSets(
  directory: string,
): Promise<{ readonly final: Height; readonly stored: StoredSet[] }> {
  const store = checked(readerOf(readRecords(directory, [allOf('meta'), allOf('validatorSet')])))
  const tip = store.get(metaKeys.tip)
  return { final: tip === undefined ? 0 : decodeTip(tip).height, stored: await readServedSets(store) }
}
