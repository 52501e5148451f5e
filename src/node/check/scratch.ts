// The database that `diseq check` replays a chain into. It outlives an interrupted check, and the next one continues it.
// That misses nothing that has happened to the home meanwhile, because the two databases are compared after the replay.
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { Bookmark, type KeyValueStore, LevelStore } from '../../state/storage/index.ts'
import type { Height, KeptFrom } from '../../core/types/index.ts'

export interface Scratch {
  /** Closing it deletes it. */
  readonly store: KeyValueStore
  /** Set if the store has the blocks of an interrupted check. `kept` is the result of its `rebuildBase`. */
  readonly resumed?: { readonly kept: KeptFrom | undefined }
  /** Call before the replay, if the base is sound. From then on, the check can resume. */
  onBase?(kept: KeptFrom | undefined): Promise<void>
}

/** Opens the scratch database beside `database`, whose lock guarantees that neither is in use.
 *  @param firstHeight of that database. If it was pruned since the interruption, the check starts over. */
export async function openScratch(database: string, firstHeight: Height): Promise<Scratch> {
  const directory = `${database}.check`
  const bookmark = new Bookmark(join(directory, 'base'))
  const remove = async () => {
    await bookmark.clear()
    await rm(directory, { recursive: true, force: true })
  }
  const [ids = 0, whole, ...identity] = await bookmark.read()
  if (whole === firstHeight && `${identity}` === `${await identityOf([database, directory])}`) {
    const level = await LevelStore.open(directory).catch(() => undefined)
    if (level?.findings.length === 0 && !level.hasLostWrites)
      return {
        store: temporary(level, remove),
        resumed: { kept: whole === 1 ? undefined : { ids, whole } },
      }
    await level?.close()
  }
  await remove()
  return {
    store: temporary(await LevelStore.open(directory), remove),
    onBase: async (kept) =>
      bookmark.save([kept?.ids ?? 0, firstHeight, ...(await identityOf([database, directory]))]),
  }
}

/** Differs for copies of the directories. Blocks that came with someone else's home must not count as verified. */
async function identityOf(directories: readonly string[]): Promise<number[]> {
  const all = await Promise.all(directories.map((directory) => stat(directory)))
  return all.flatMap(({ ino, birthtimeMs }) => [ino, Math.floor(birthtimeMs)])
}

function temporary(level: LevelStore, remove: () => Promise<void>): KeyValueStore {
  return {
    pages: level.pages,
    get: (key) => level.get(key),
    getMany: (keys) => level.getMany(keys),
    // An fsync per block would dominate the run time. If a power loss leaves a gap, the check starts over.
    write: (operations) => level.write(operations, { sync: false }),
    iterate: (range) => level.iterate(range),
    close: async () => {
      await level.close()
      await remove()
    },
  }
}
