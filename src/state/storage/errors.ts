// Storage errors. Callers branch on `code`; the message is for humans.
import type { Decoded } from '../../core/codec/index.ts'
import { errorMessage } from '../../util/errors.ts'

export type StorageCode =
  /** Another process has this home open. */
  | 'home-locked'
  /** Stored data differs from what was written, or is missing. Only this code starts a repair. */
  | 'corrupted'
  /** The directory cannot be created, read or written: permissions, a full disk, a missing mount. */
  | 'open-failed'
  /** The write may or may not be on disk. Nothing that depends on it may be sent, and the node must stop. */
  | 'write-failed'
  /** The read failed, which says nothing about the data: it may be intact. */
  | 'read-failed'
  | 'closed'
  /** Written by a newer release. */
  | 'format-too-new'
  /** Written by an older release, and opened by a reader that does not migrate it. */
  | 'format-too-old'
  /** The home belongs to another network. */
  | 'other-genesis'
  /** The signing record belongs to another network or another voting key. */
  | 'record-of-another'
  /** The signing record is damaged in a way that a crash cannot explain. */
  | 'record-corrupted'

export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageCode

  constructor(code: StorageCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** The system could not read a file. */
export class ReadFailure extends StorageError {
  readonly path: string

  constructor(path: string, cause: unknown) {
    const remedy = isTooManyFiles(cause) ? tooManyFiles : readRemedy(cause)
    super('read-failed', `${path} could not be read: ${errorMessage(cause)}; ${remedy}`, { cause })
    this.path = path
  }
}

const failingDisk = 'check the disk, and see "A disk that cannot be read" in docs/run/repair.md'
const tooManyFiles =
  'too many open files and connections; raise the limit (ulimit -n, or LimitNOFILE in systemd)'

function readRemedy(error: unknown): string {
  return isDenied(error) ? "does this process's user have read permission?" : failingDisk
}

/** The likely cause of a failed write, to append to an error message. LevelDB reports causes only as text. */
export function likelyCause(error: unknown): string {
  if (isTooManyFiles(error)) return tooManyFiles
  if (isDenied(error)) return "does this process's user have write permission?"
  if (/EROFS|read-only/i.test(textOf(error))) return 'the disk is mounted read-only'
  return isIoError(error) ? 'is the disk failing, or disconnected?' : 'is the disk full?'
}

function isTooManyFiles(error: unknown): boolean {
  return /EMFILE|ENFILE|too many open files/i.test(textOf(error))
}

function isDenied(error: unknown): boolean {
  return /EACCES|EPERM|permission|not permitted/i.test(textOf(error))
}

function textOf(error: unknown): string {
  return `${(error as { code?: string }).code} ${(error as Error).message} ${((error as Error).cause as Error)?.message}`
}

/** Error for a stored value that does not decode. */
export function corrupted(what: string, reason: string): StorageError {
  return new StorageError('corrupted', `the database contains a corrupted ${what}: ${reason}`)
}

/** The value of a stored record. @throws StorageError `corrupted` if it did not decode. */
export function expect<T>(what: string, decoded: Decoded<T>): T {
  if (!decoded.ok) throw corrupted(what, decoded.reason)
  return decoded.value
}

const ioCodes: readonly unknown[] = ['EIO', 'EMFILE', 'ENFILE', 'ENOMEM', 'ENOTCONN', 'ETIMEDOUT', 'ESTALE']
/** EBADMSG, ESTALE and EUCLEAN on Linux, for which Node has no names. */
const ioNumbers: readonly unknown[] = [-74, -116, -117]
/** LevelDB reports them only as the C library's text. */
const ioTexts =
  /^IO error: .*: (Input\/output error|I\/O error|Too many open files|No file descriptors|Cannot allocate memory|Out of memory|Stale|Bad message|Structure needs cleaning|.* not connected|.* timed out)/

/** Whether an error, or its cause, is a failure of the disk or the system that may go away by itself. */
export function isIoError(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code, errno, message, cause } = error as NodeJS.ErrnoException
  return ioCodes.includes(code) || ioNumbers.includes(errno) || ioTexts.test(message) || isIoError(cause)
}

/** An I/O error that the system did not report, but that its results show. */
export function ioError(message: string): Error {
  return Object.assign(new Error(message), { code: 'EIO' })
}

/** Whether a read failed because the stored data is damaged. */
export function isDamage(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'corrupted'
}

/** Returns the result of `read`, or of `otherwise` if the data is damaged. Other errors propagate. */
export function unlessDamaged<T, Other = undefined>(read: () => T, otherwise?: () => Other): T | Other {
  try {
    return read()
  } catch (error) {
    if (isDamage(error)) return otherwise?.() as Other
    throw error
  }
}

/** Undefined if the data is damaged or the database is closed. An I/O error is thrown: the data may be intact. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isGone(error)) return undefined
    throw error
  }
}

/** Like `ifReadable`, for an asynchronous read. */
export function unlessUnreadable<T>(read: () => Promise<T>): Promise<T | undefined> {
  return read().catch((error: unknown) => {
    if (isGone(error)) return undefined
    throw error
  })
}

function isGone(error: unknown): boolean {
  return error instanceof StorageError && (error.code === 'corrupted' || error.code === 'closed')
}
