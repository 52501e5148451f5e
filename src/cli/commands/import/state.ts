// The state file of an import: all that a later run needs to make the very same messages again.
import { createHash, type Hash } from 'node:crypto'
import { isReservedFile, requireRootsFile } from '../../../state/home/root-paths.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { replaceFileSync } from '../../../state/storage/whole-file.ts'
import { Failure, UsageError } from '../../errors.ts'
import { lockPosition } from '../follow/position-lock.ts'
import type { Layout } from './layout.ts'

/** Release 0.10.0 knows only the type without a layout, so it refuses a state from which it would make other messages. */
const typeOf = ({ layout }: { readonly layout?: unknown }) => `diseq/${layout === undefined ? 1 : 2}/import`

/** The first rows of the file. */
interface Prefix {
  readonly rows: number
  readonly digest: string
}

export interface BlockRef {
  readonly height: number
  readonly id: string
}

/** What a message's id depends on, besides its row, nonce and expiry. */
export interface Destination {
  readonly genesisHash: string
  readonly namespace: string | null
  /** The public key that signs. */
  readonly sender: string | null
}

export interface Nonces {
  readonly nonce: number
  /** Replaces `nonce` after the first eight rows. */
  readonly laterNonce?: number
}

export interface State extends Destination, Nonces {
  /** Absent if release 0.10.0 began the import. */
  readonly layout?: Layout
  /** A proven block. Every row of `final` is in it or below it, and no later row is. */
  readonly anchor: BlockRef
  readonly final: Prefix
  /** The rows that a node may have. Those after `final` are the open batch, whose signatures end at `expiresAt`. */
  readonly sent?: Prefix & { readonly expiresAt?: number }
}

/** Digests rows, not the file's bytes, so that saving it with other line endings or quotes is no change. */
export class RowDigest {
  rows = 0
  #hash: Hash = createHash('sha256')

  add(text: string): void {
    this.#hash.update(`${text.length} ${text}`)
    this.rows += 1
  }

  /** The prefix so far, extended by `texts`. */
  prefix(texts: readonly string[] = []): Prefix {
    const longer = new RowDigest()
    longer.#hash = this.#hash.copy()
    for (const text of texts) longer.add(text)
    return { rows: this.rows + texts.length, digest: longer.#hash.digest('hex') }
  }
}

export class StateFile {
  readonly path: string
  readonly close: () => Promise<void>

  private constructor(path: string, unlock: () => Promise<void>) {
    this.path = path
    this.close = unlock
  }

  /** @throws Failure if another import uses the file, or if that cannot be ruled out. */
  static async open(path: string): Promise<StateFile> {
    requireRootsFile(path, '--state')
    const unlock = await lockPosition(path).catch((error: unknown) => {
      throw error instanceof Failure ? new Failure(`${path} is in use by another import`) : error
    })
    if (unlock === undefined)
      throw new Failure(
        `cannot keep the import's state in ${path}; name a file on a writable disk with --state`,
      )
    return new StateFile(path, unlock)
  }

  read(): State | undefined {
    return readState(this.path)
  }

  /** The state is on disk when this returns. */
  write(state: State): void {
    const fields = { type: typeOf(state), ...state, checksum: checksumOf(state) }
    replaceFileSync(this.path, `${JSON.stringify(fields, null, 2)}\n`)
  }

  /** @throws UsageError if this run would make other messages than the stored one. */
  requireSame(stored: Destination, given: Destination): void {
    const { genesisHash, namespace, sender } = stored
    const other = [
      genesisHash !== given.genesisHash && `to another chain, whose genesis hash is ${genesisHash}`,
      namespace !== given.namespace &&
        (namespace === null ? 'without a namespace' : `to the namespace ${JSON.stringify(namespace)}`),
      sender !== given.sender && (sender === null ? 'without --sign' : `signed by the key ${sender}`),
    ].find(Boolean)
    if (other !== undefined)
      throw new UsageError(
        `${this.path} records an import ${other}; use the same options to continue it, or another --state for a separate import`,
      )
  }
}

/** Undefined if there is no file. @throws UsageError if it is anything but an intact state. */
export function readState(path: string): State | undefined {
  if (!isThere(path) || isReservedFile(path)) return undefined
  const { type, checksum, ...state } = fieldsOf(readTextFile(path))
  if (type === typeOf(state) && checksum === checksumOf(state)) return state as unknown as State
  throw new UsageError(`${path} is damaged, or is not the state file of an import; restore it`)
}

function checksumOf(state: object): string {
  return createHash('sha256').update(JSON.stringify(state)).digest('hex').slice(0, 16)
}

function fieldsOf(text: string): Record<string, unknown> {
  try {
    return JSON.parse(text) ?? {}
  } catch {
    return {}
  }
}
