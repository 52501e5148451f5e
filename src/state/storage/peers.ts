// Persists peers' last known addresses as a hint for the next start. They are kept in a file outside the database,
// because a failed LevelDB write is fatal (write-guard.ts) and losing the peer list is no reason to stop a node.
import type { PeerId } from '../../core/types/index.ts'
import { stripChecksum } from './checksummed.ts'
import { corrupted, isDamage, isIoError, StorageError, unlessDamaged } from './errors.ts'
import type { KeyValueStore } from './key-value.ts'
import { metaKeys } from './keys.ts'
import { readIfThere, replaceFile } from './whole-file.ts'

export interface KnownPeer {
  readonly peerId: PeerId
  /** Multiaddrs as strings. */
  readonly addresses: readonly string[]
}

/** More than enough peers to rejoin the network. */
const peersMax = 200
const addressesMax = 8

export class PeerFile {
  readonly #path: string
  /** The I/O error of the last `load`. */
  #unread: Error | undefined

  constructor(path: string) {
    this.#path = path
  }

  /** The last saved list; undefined if there is none.
   *  @throws StorageError `corrupted` or `read-failed`. */
  async load(): Promise<KnownPeer[] | undefined> {
    this.#unread = undefined
    const bytes = await readIfThere(this.#path).catch((error: Error) => {
      if (isIoError(error)) this.#unread = error
      throw error
    })
    if (bytes === undefined) return undefined
    const peers = decodePeers(bytes)
    if (peers !== undefined) return peers
    throw new StorageError(
      'corrupted',
      `${this.#path} is corrupted; it will be overwritten when peers are next saved`,
    )
  }

  /** @throws the system error, leaving the previous list in place. A list that could not be read is left in place too. */
  async save(peers: readonly KnownPeer[]): Promise<void> {
    if (this.#unread !== undefined) throw this.#unread
    await replaceFile(this.#path, encodePeers(peers))
  }
}

/** The legacy list that database format 5 kept in the database; undefined if there is none.
 *  @throws StorageError `corrupted`. */
export function peersInDatabase(store: KeyValueStore): KnownPeer[] | undefined {
  const checksummed = store.get(metaKeys.peers)
  if (checksummed === undefined) return undefined
  const peers = decodePeers(stripChecksum('peers list', metaKeys.peers, checksummed))
  if (peers === undefined) throw corrupted('peers list', 'not a peer list')
  return peers
}

/** Reads the list from the file or the database. A damaged list is ignored, since the bootstrap addresses remain. */
export async function findPeers(store: KeyValueStore, file: PeerFile): Promise<KnownPeer[]> {
  const inFile = await file
    .load()
    .catch((error: unknown) => (isDamage(error) ? undefined : Promise.reject(error)))
  return inFile ?? unlessDamaged(() => peersInDatabase(store)) ?? []
}

/** Migrates the list from the database to its file, once.
 *  @throws the system error if the file cannot be written; the database then keeps the list for the next start. */
export async function movePeers(store: KeyValueStore, file: PeerFile): Promise<void> {
  if (store.get(metaKeys.peers) === undefined) return
  await file.save(await findPeers(store, file))
  await store.write([{ type: 'del', key: metaKeys.peers }], { sync: true })
}

export function encodePeers(peers: readonly KnownPeer[]): Uint8Array {
  const kept = peers.slice(0, peersMax).map(({ peerId, addresses }) => ({
    peerId,
    addresses: addresses.slice(0, addressesMax),
  }))
  return new TextEncoder().encode(JSON.stringify(kept))
}

/** Undefined if the bytes are not a peer list. */
function decodePeers(bytes: Uint8Array): KnownPeer[] | undefined {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes))
    return Array.isArray(value) && value.every(isKnownPeer) ? value : undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

function isKnownPeer(value: unknown): value is KnownPeer {
  if (typeof value !== 'object' || value === null) return false
  const { peerId, addresses } = value as Partial<Record<keyof KnownPeer, unknown>>
  return (
    typeof peerId === 'string' &&
    Array.isArray(addresses) &&
    addresses.every((address) => typeof address === 'string')
  )
}
