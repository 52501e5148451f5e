// Storage errors. Callers branch on `code`; the message is for humans.

export type StorageCode =
  /** Another process has this home open. */
  | 'home-locked'
  /** Stored data differs from what was written, is missing, or the disk cannot read it. */
  | 'corrupted'
  /** The directory cannot be created, read or written: permissions, a full disk, a missing mount. */
  | 'open-failed'
  /** The write may or may not be on disk. Nothing that depends on it may be sent, and the node must stop. */
  | 'write-failed'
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
  /** The text is not a valid exported signing record. */
  | 'record-unreadable'

export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageCode

  constructor(code: StorageCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** The likely cause of a failed write, to append to an error message. LevelDB reports causes only as text. */
export function likelyCause(error: unknown): string {
  const text = `${(error as { code?: string }).code} ${(error as Error).message} ${((error as Error).cause as Error)?.message}`
  if (/EMFILE|ENFILE|too many open files/i.test(text)) {
    return 'too many open files and connections; raise the limit (ulimit -n, or LimitNOFILE in systemd)'
  }
  if (/EACCES|EPERM|permission|not permitted/i.test(text))
    return "does this process's user have write permission?"
  if (/EROFS|read-only/i.test(text)) return 'the disk is mounted read-only'
  return 'is the disk full?'
}

/** Error for a stored value that does not decode. */
export function corrupted(what: string, reason: string): StorageError {
  return new StorageError('corrupted', `the database contains a corrupted ${what}: ${reason}`)
}

/** Whether a system error means that the data is gone, unlike a lack of permissions or descriptors. File systems with
 *  checksums report a flipped bit in this way too: as EIO, or as EBADMSG or EUCLEAN, for which Node has no name. */
export function isBadSector(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException
  return code === 'EIO' || errno === -74 || errno === -117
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
