// The file in which `diseq follow --light` keeps its position. It never runs ahead of the output, so after a failure
// the next run may repeat lines, but misses none.
//
// A pipe is the exception, because only the program that reads it knows which lines it has handled. Once a message has gone
// into a pipe, the cursor is saved with the field `isUnconfirmed`, and the next run refuses to resume from it.
import { readFileSync, statSync } from 'node:fs'
import { isReservedFile, requireRootsFile } from '../../../state/home/root-paths.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { type Trust, type TrustedBlock, trustCheckpoint } from '../../../proofs/index.ts'
import { replaceFileSync } from '../../../state/storage/whole-file.ts'
import { Failure, UsageError } from '../../errors.ts'
import type { Terminal } from '../../terminal.ts'

export interface Start {
  readonly trust: Trust
  /** The block in a checkpoint file of release 0.1.0, which has no validator set. */
  readonly block?: TrustedBlock
  readonly cursor?: string
}

interface StartOptions {
  readonly checkpoint?: string | undefined
  readonly cursor?: string | undefined
  readonly allowsDroppedLines: boolean
}

/** Reads the files that exist. Only a checkpoint that is given with a cursor must. @throws UsageError */
export function loadStart(trust: Trust, { checkpoint, cursor, allowsDroppedLines }: StartOptions): Start {
  if (cursor === undefined)
    return checkpoint !== undefined && isSaved(checkpoint) ? readCheckpoint(trust, checkpoint) : { trust }
  const start = checkpoint === undefined ? { trust } : readCheckpoint(trust, checkpoint)
  return isSaved(cursor) ? { ...start, cursor: readCursor(cursor, allowsDroppedLines) } : start
}

const isSaved = (path: string) => isThere(path) && !isReservedFile(path)

/** The time at which a stored cursor has yet to start, or 0. The consumer refuses a cursor that is invalid. */
export function storedSince(cursor: string): number {
  return Number(fieldsOf<{ since: number }>(cursor.trim()).since ?? 0)
}

/** @throws UsageError if an earlier run saved the cursor while it wrote to a pipe, unless the user accepts that. */
function readCursor(path: string, allowsDroppedLines: boolean): string {
  const text = readTextFile(path)
  const { isUnconfirmed, ...cursor } = fieldsOf<{ isUnconfirmed: true }>(text.trim())
  if (!isUnconfirmed) return text
  if (allowsDroppedLines) return JSON.stringify(cursor)
  throw new UsageError(
    `${path}: the last run wrote to a pipe, and the program that read it may not have handled every line; write that program's last cursor to this file, delete the file to start over, or pass --allow-dropped-lines`,
  )
}

function readCheckpoint(trust: Trust, path: string): Start {
  const text = readTextFile(path)
  const whole = trustCheckpoint({ trust, checkpoint: text })
  if (whole.ok) return { trust: whole.trust }
  if (whole.reason === 'other-chain')
    throw new UsageError(
      `${path}: this checkpoint and the genesis file belong to different chains; delete it to start over`,
    )
  const { height, id, time, genesisHash } = fieldsOf<TrustedBlock>(text)
  const isWhole = [height, time].every((number) => Number.isSafeInteger(number) && Number(number) >= 0)
  if (!isWhole || height === undefined || time === undefined || !/^[0-9a-f]{64}$/.test(id ?? ''))
    throw new UsageError(`${path}: not a checkpoint from "diseq checkpoint"; delete it to start from genesis`)
  const block = { height, id: id as TrustedBlock['id'], time }
  return { trust, block: genesisHash === undefined ? block : { ...block, genesisHash } }
}

/** Has no fields if the text is not a JSON object, such as an empty file. */
function fieldsOf<T>(text: string): Partial<T> {
  try {
    return (JSON.parse(text) ?? {}) as Partial<T>
  } catch {
    return {}
  }
}

/** Each save costs an fsync. */
const saveEveryMs = 200

export class PositionFile {
  readonly #path: string | undefined
  readonly #terminal: Terminal
  #unsaved: object | undefined
  #dueAtMs = 0
  #timer: NodeJS.Timeout | undefined
  /** Rejects once a save has failed. */
  #saving: Promise<void> = Promise.resolve()
  readonly #unlock: (() => Promise<void>) | undefined
  /** What the file held when this process last read or wrote it. */
  #content: string | undefined

  private constructor(path: string | undefined, terminal: Terminal, unlock?: () => Promise<void>) {
    this.#path = path
    this.#terminal = terminal
    this.#unlock = unlock
    this.#content = contentOf(path)
  }

  /** Call before reading the file. @throws Failure if another reader uses it. @throws HomeError */
  static async open(path: string | undefined, terminal: Terminal): Promise<PositionFile> {
    if (path !== undefined) requireRootsFile(path, '--cursor or --checkpoint')
    if (path === undefined || statSync(path, { throwIfNoEntry: false })?.isFile() === false)
      return new PositionFile(path, terminal)
    // Imported late, so that other readers do not load LevelDB.
    const { lockPosition } = await import('./position-lock.ts')
    return new PositionFile(path, terminal, await lockPosition(path))
  }

  /** Saves the last position, and releases the file. */
  async close(): Promise<void> {
    try {
      await this.#save()
    } finally {
      await this.#unlock?.()
    }
  }

  /** Records the position after the lines printed so far. From time to time it waits for them to be written, so that a
   *  slow reader slows down the command. */
  async advance(position: object): Promise<void> {
    this.#unsaved = position
    if (performance.now() >= this.#dueAtMs) return this.#save()
    // The next call reports a failure.
    this.#timer ??= setTimeout(() => this.#save().catch(() => undefined), saveEveryMs)
    return this.#saving
  }

  #save(): Promise<void> {
    const position = this.#unsaved
    clearTimeout(this.#timer)
    this.#timer = this.#unsaved = undefined
    this.#saving = this.#saving.then(async () => {
      if (position === undefined) return
      const isWritten = (await this.#terminal.flush?.({ isDurable: this.#path !== undefined })) ?? true
      if (isWritten && this.#path !== undefined) this.#write(this.#path, position)
      this.#dueAtMs = performance.now() + saveEveryMs
    })
    return this.#saving
  }

  /** Checks for another writer, because not every file system has locks. */
  #write(path: string, position: object): void {
    const found = contentOf(path)
    if (found !== undefined && found !== this.#content)
      throw new Failure(`${path} was changed by another process; give each reader a file of its own`)
    this.#content = `${JSON.stringify(position)}\n`
    replaceFileSync(path, this.#content)
  }
}

/** Undefined unless there is a regular file. */
function contentOf(path: string | undefined): string | undefined {
  return path !== undefined && statSync(path, { throwIfNoEntry: false })?.isFile()
    ? readFileSync(path, 'utf8')
    : undefined
}
