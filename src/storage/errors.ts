// Failures of the disk. Callers branch on `code`; the sentence is for people.

export type StorageCode =
  /** Another process has this home open. */
  | 'home-locked'
  /** Stored data is not what was written. */
  | 'corrupted'
  /** The folder cannot be made, read or written: permissions, a full disk, a missing mount. */
  | 'open-failed'
  /** It is unknown whether the write is on disk. Nothing that depends on it may be sent, and the node has to stop. */
  | 'write-failed'
  | 'read-failed'
  | 'closed'
  /** Written by a later version of this program. */
  | 'format-too-new'
  /** Written by an earlier version, and opened by a reader that does not migrate it. */
  | 'format-too-old'
  /** The home belongs to another network. */
  | 'other-genesis'
  /** The signing record belongs to another network or another voting key. */
  | 'record-of-another'
  /** The signing record is damaged in a way that a crash cannot explain. */
  | 'record-corrupted'
  /** A text that should be an exported signing record is not one. */
  | 'record-unreadable'

export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly code: StorageCode

  constructor(code: StorageCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** The likely cause of a failed write, as the end of a sentence. The database gives its reasons as text only. */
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

/** Whether a read failed because the stored data is not what was written. */
export function isDamage(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'corrupted'
}

/** Returns what `read` does, or what `otherwise` does if it meets damage. Other errors pass. */
export function unlessDamaged<T, Other = undefined>(read: () => T, otherwise?: () => Other): T | Other {
  try {
    return read()
  } catch (error) {
    if (isDamage(error)) return otherwise?.() as Other
    throw error
  }
}
