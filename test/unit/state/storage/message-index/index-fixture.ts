// Seeded ids, and a store that fails when it is told to.
import { checked } from '../../../../../src/state/storage/checked-store.ts'
import { auditIndex, type KeyValueStore, StorageError } from '../../../../../src/state/storage/index.ts'
import { type Entry, encodeEntries } from '../../../../../src/state/storage/message-index/entries.ts'
import { MessageIndex } from '../../../../../src/state/storage/message-index/message-index.ts'
import type { MessageId } from '../../../../../src/core/types/index.ts'
import { testSeed } from '../../../../support/seed.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { hashOf } from '../chain-fixture.ts'

export const idOf = (name: string | number) => hashOf(`${testSeed} ${name}`) as MessageId

export function blockOf(height: number, length: number): Entry[] {
  return Array.from({ length }, (_, index) => ({ id: idOf(`${height}/${index}`), height, index }))
}

export class FrailStore extends MemoryStore {
  writesLeft = Number.POSITIVE_INFINITY
  keysRead = 0
  /** Runs once, before the next read of several keys. */
  beforeRead: (() => Promise<void>) | undefined

  override async write(operations: Parameters<MemoryStore['write']>[0]): Promise<void> {
    this.writesLeft -= 1
    if (this.writesLeft < 0) throw new StorageError('write-failed', 'no space left')
    await super.write(operations)
  }

  override async getMany(keys: readonly Uint8Array[]) {
    const { beforeRead } = this
    this.beforeRead = undefined
    await beforeRead?.()
    this.keysRead += keys.length
    return super.getMany(keys)
  }
}

export function add(store: KeyValueStore, index: MessageIndex, entries: readonly Entry[]): Promise<void> {
  return index.add(encodeEntries(entries), (operations) => checked(store).write(operations, { sync: true }))
}

/** What `diseq check` says of an index that should have these entries from a height on. */
export async function problemsOf(stored: KeyValueStore, due: readonly Entry[], from = 0): Promise<string[]> {
  const rebuilt = new MemoryStore()
  await add(rebuilt, await MessageIndex.open(rebuilt, 1), due)
  const problems: string[] = []
  const heights = { from, to: Number.POSITIVE_INFINITY }
  await auditIndex({ stored, rebuilt, heights, onProblem: (problem) => problems.push(problem) })
  return problems
}
