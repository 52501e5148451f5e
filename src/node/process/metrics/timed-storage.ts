// Transparent storage wrappers that measure write latency.
import type { KeyValueStore, RecordFile } from '../../../state/storage/index.ts'

/** Called after each write, including failed ones. */
export type OnWrite = (write: { readonly isSynced: boolean; readonly ms: number }) => void

/** Called before each write. The returned function is called after it, even if it fails. */
export type OnWriteStart = () => () => void

export function timedStore(store: KeyValueStore, onWrite: OnWrite, onStart?: OnWriteStart): KeyValueStore {
  const timed = timerOf(onWrite, onStart)
  const { pages } = store
  return {
    pages: {
      get: (id) => pages.get(id),
      from: (id) => pages.from(id),
      append: (piece) => pages.append(piece),
      // Only fsync is measured, because the trie's checkpoints wait for it. Nothing waits for appends.
      sync: () => timed(() => pages.sync()),
      release: (first) => pages.release(first),
      cut: (range) => pages.cut(range),
    },
    get: (key) => store.get(key),
    getMany: (keys) => store.getMany(keys),
    write: (operations, options) => timed(() => store.write(operations, options), options.sync),
    iterate: (range) => store.iterate(range),
    compact: async (range) => store.compact?.(range),
    close: () => store.close(),
  }
}

export function timedFile(file: RecordFile, onWrite: OnWrite, onStart?: OnWriteStart): RecordFile {
  const timed = timerOf(onWrite, onStart)
  return {
    read: () => file.read(),
    append: (bytes) => timed(() => file.append(bytes)),
    replace: (bytes) => timed(() => file.replace(bytes)),
    sync: async () => file.sync?.(),
    close: async () => file.close?.(),
  }
}

function timerOf(onWrite: OnWrite, onStart: OnWriteStart | undefined) {
  return async (write: () => Promise<void>, isSynced = true): Promise<void> => {
    const startedAt = performance.now()
    const onEnd = onStart?.()
    try {
      await write()
    } finally {
      onEnd?.()
      onWrite({ isSynced, ms: performance.now() - startedAt })
    }
  }
}
