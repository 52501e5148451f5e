// A node's signing record file on the simulated disk. An append is durable once it resolves. A crash before then
// leaves a prefix of it (a torn write).
import { type RecordFile, StorageError } from '../../state/storage/index.ts'
import type { DiskOptions } from './disk.ts'
import { Hardware } from './hardware.ts'

/** A crash that is set for one of a process's next writes: the first one after `skip` others. */
export interface ArmedCrash {
  readonly moment: 'before' | 'after'
  skip: number
}

/** Counts a write, and returns whether the process crashes at this moment of it. */
export function isCrashDue(armed: ArmedCrash | undefined, moment: ArmedCrash['moment']): boolean {
  return armed?.moment === moment && armed.skip-- <= 0
}

export class SimulatedRecordFile {
  isFull = false
  readonly #options: DiskOptions
  /** Grows geometrically, so that appends are amortized. The first `#size` bytes are in use. */
  #bytes: Uint8Array | undefined
  #size = 0
  #pending: { readonly bytes: Uint8Array; readonly isReplacement: boolean } | undefined
  #generation = 0

  constructor(options: DiskOptions) {
    this.#options = options
  }

  /** A copy of the content; undefined if there is no file. */
  get content(): Uint8Array | undefined {
    return this.#bytes?.slice(0, this.#size)
  }

  /** Whether the durable content contains this text. */
  includes(text: string): boolean {
    const bytes = this.#bytes
    return (
      bytes !== undefined && Buffer.from(bytes.buffer, bytes.byteOffset, this.#size).lastIndexOf(text) !== -1
    )
  }

  open(): RecordFile {
    this.#generation += 1
    const generation = this.#generation
    return {
      read: async () => this.content,
      append: (bytes) => this.#write(generation, bytes, false),
      replace: (bytes) => this.#write(generation, bytes, true),
    }
  }

  crash(): void {
    const { random } = this.#options
    this.#generation += 1
    const pending = this.#pending
    this.#pending = undefined
    if (pending === undefined) return
    if (pending.isReplacement) {
      if (random.chance(0.5)) this.restore(pending.bytes)
      return
    }
    const reached = random.chance(0.3) ? pending.bytes.length : random.between(0, pending.bytes.length)
    this.#append(pending.bytes.subarray(0, reached))
  }

  /** Replaces the content with an old or damaged copy, or deletes it. The node must be down. */
  restore(content: Uint8Array | undefined): void {
    this.#bytes = content
    this.#size = content?.length ?? 0
  }

  #write(generation: number, bytes: Uint8Array, isReplacement: boolean): Promise<void> {
    const { scheduler, random, lagMs, hardware = new Hardware(scheduler), onWrite } = this.#options
    // Not `slice`, which for a Buffer shares its memory.
    const written = new Uint8Array(bytes)
    this.#pending = { bytes: written, isReplacement }
    return new Promise((resolve, reject) => {
      scheduler.after(hardware.writeMs(1, random) + lagMs(), () => {
        if (generation !== this.#generation) return
        if (this.isFull) {
          this.#pending = undefined
          reject(new StorageError('write-failed', 'no space left on the device'))
          return
        }
        if (onWrite('before')) return
        this.#pending = undefined
        if (isReplacement) this.restore(written)
        else this.#append(written)
        if (onWrite('after')) return
        resolve()
      })
    })
  }

  #append(bytes: Uint8Array): void {
    const size = this.#size + bytes.length
    if (this.#bytes === undefined || this.#bytes.length < size) {
      const larger = new Uint8Array(2 * size)
      if (this.#bytes !== undefined) larger.set(this.#bytes.subarray(0, this.#size))
      this.#bytes = larger
    }
    this.#bytes.set(bytes, this.#size)
    this.#size = size
  }
}
