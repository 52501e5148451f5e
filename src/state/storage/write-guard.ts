// Fail-stop guard for writes. After a failed write, it is unknown how much reached the disk. LevelDB would keep
// appending to a log that recovery reads only up to the torn record, so all later writes would be lost, fsynced or
// not. The first failure therefore disables all writes to the store's database and pages, and notifies the node to
// stop.
import type { StorageError } from './errors.ts'

export class WriteGuard {
  readonly #onFailure: (error: StorageError) => void
  #failure: StorageError | undefined

  /** @param onFailure is called only for the first failure, before the writer gets the error. */
  constructor(onFailure: (error: StorageError) => void = () => undefined) {
    this.#onFailure = onFailure
  }

  /** @throws the StorageError of the first failed write. */
  assertWhole(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Records a failed write, and returns its error for the caller to throw. */
  fail(error: StorageError): StorageError {
    if (this.#failure === undefined) {
      this.#failure = error
      this.#onFailure(error)
    }
    return error
  }
}
