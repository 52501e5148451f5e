// Collects many small writes into few synced ones. Unsynced writes would be as fast, but no later write can make sure
// that they are on disk (key-value.ts).
import type { KeyValueStore, WriteOperation } from './key-value.ts'

const bufferBytesMax = 1024 * 1024

export class BufferedWrites {
  readonly #store: KeyValueStore
  /** The latest operation on each key that is not durable yet. */
  readonly #buffer = new Map<string, WriteOperation>()
  #sizeBytes = 0

  constructor(store: KeyValueStore) {
    this.#store = store
  }

  /** Reads the store as if the buffer had been flushed. */
  get(key: Uint8Array): Uint8Array | undefined {
    const operation = this.#buffer.get(textOf(key))
    if (operation === undefined) return this.#store.get(key)
    return operation.type === 'put' ? operation.value : undefined
  }

  async write(operations: readonly WriteOperation[]): Promise<void> {
    for (const operation of operations) {
      this.#buffer.set(textOf(operation.key), operation)
      this.#sizeBytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
    }
    if (this.#sizeBytes >= bufferBytesMax) await this.flush()
  }

  /** All earlier writes are durable when it resolves. */
  async flush(): Promise<void> {
    const flushed = new Map(this.#buffer)
    this.#sizeBytes = 0
    await this.#store.write(flushed.values(), { sync: true })
    for (const [key, operation] of flushed) if (this.#buffer.get(key) === operation) this.#buffer.delete(key)
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}
