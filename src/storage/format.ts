// The format of a database and the network that it belongs to, which decide whether this release can read it.
import type { Genesis } from '../types/index.ts'
import { checked, putFormat } from './checked-store.ts'
import { checksumFault } from './checksummed.ts'
import { corrupted, StorageError } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { formatVersion, metaKeys, oldestFormat } from './keys.ts'
import { decodeHash, decodeVersion, encodeHash } from './records.ts'

/** Begins an empty database. */
export async function begin(store: KeyValueStore, genesis: Genesis): Promise<void> {
  const operations: WriteOperation[] = [
    ...putFormat(formatVersion),
    { type: 'put', key: metaKeys.genesis, value: encodeHash(genesis.hash) },
  ]
  await store.write(operations, { sync: true })
}

/** The format of a store; undefined for an empty one. The second number counts, if it is whole. */
export function readFormat(store: KeyValueStore): number | undefined {
  const [bytes, again] = [store.get(metaKeys.format), store.get(metaKeys.formatAgain)]
  const isWhole = again !== undefined && checksumFault(metaKeys.formatAgain, again) === undefined
  if (isWhole) return decodeVersion(again.subarray(0, 4))
  if (bytes === undefined) return undefined
  return bytes.length === 4 ? decodeVersion(bytes) : formatVersion
}

/** Throws `StorageError` `other-genesis` for the store of another network. */
export function checkGenesis(store: KeyValueStore, genesis: Genesis): void {
  const bytes = checked(store).get(metaKeys.genesis)
  if (bytes === undefined) throw corrupted('genesis hash', 'it is missing')
  const stored = decodeHash(bytes, 'genesis hash')
  if (stored === genesis.hash) return
  const message = `this home belongs to the network with genesis hash ${stored}, but its genesis.json has hash ${genesis.hash}; restore that network's genesis file, or use another home`
  throw new StorageError('other-genesis', message)
}

/** Far more formats than later releases will have. A larger number is damage, which `diseq check` reports. */
const laterFormatsMax = 100

/** Throws `StorageError`: `format-too-old` for a version that is no longer read, `format-too-new` for a later one.
 *  @param newest the highest number that is not taken for damage. */
export function checkFormat(store: KeyValueStore, newest = laterFormatsMax): void {
  const version = readFormat(store) ?? formatVersion
  if (version > formatVersion && version <= newest) {
    const message = `the database has format ${version}, but this version of diseq supports only up to ${formatVersion}; upgrade diseq`
    throw new StorageError('format-too-new', message)
  }
  if (version >= oldestFormat) return
  const message = `the database has format ${version}, which this version of diseq no longer supports; start with an empty home`
  throw new StorageError('format-too-old', message)
}
