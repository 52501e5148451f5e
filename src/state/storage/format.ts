// Checks a database's format version and genesis hash, which determine whether this node can open it.
import type { Genesis } from '../../core/types/index.ts'
import { checked, putFormat } from './checked-store.ts'
import { checksumFault } from './checksummed.ts'
import { corrupted, StorageError } from './errors.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { formatVersion, metaKeys, oldestFormat } from './keys.ts'
import { decodeHash, decodeVersion, encodeHash } from './records.ts'

/** Initializes an empty database. */
export async function begin(store: KeyValueStore, genesis: Genesis): Promise<void> {
  const operations: WriteOperation[] = [
    ...putFormat(formatVersion),
    { type: 'put', key: metaKeys.genesis, value: encodeHash(genesis.hash) },
  ]
  await store.write(operations, { sync: true })
}

/** A store's format version; undefined if it is empty. The checksummed copy takes precedence if it is intact. */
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

/** Upper bound for a plausible format version, far above any that a future release will use. A number above it is
 *  damage, which `diseq check` reports. */
const laterFormatsMax = 100

/** Throws `StorageError`: `format-too-old` for a version that is no longer supported, `format-too-new` for a newer one.
 *  @param newest the highest version that is not treated as damage. */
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
