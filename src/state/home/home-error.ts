// Errors in a home, its configuration, its keys or a genesis file. The operator must fix them, so each message is one
// sentence that says what is wrong, where, and what to do.

export type HomeErrorCode =
  /** An unknown or invalid option in the config file, the environment or a flag. */
  | 'wrong-config'
  /** A genesis that cannot be read, or does not match the keys of this home. */
  | 'wrong-genesis'
  | 'wrong-keys'
  /** A validator record that is malformed, has invalid proofs, or is a duplicate. */
  | 'wrong-record'
  /** The wrong kind of file, such as a validator record instead of a genesis file. */
  | 'wrong-file'
  /** A file whose encoding is ambiguous, or that is not text. */
  | 'not-text'
  /** The home's signing record was exported, so another home may sign with its key. */
  | 'exported'
  /** A symlink in the home points to a disk that is not mounted. */
  | 'not-mounted'
  /** A required file or directory is missing. */
  | 'missing'
  /** An existing file or directory would be overwritten. */
  | 'exists'
  /** Options conflict with an existing directory. */
  | 'contradiction'

export class HomeError extends Error {
  readonly code: HomeErrorCode

  constructor(code: HomeErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.name = 'HomeError'
    this.code = code
  }
}
