// Audits the message index for `diseq check`. Its layout depends on when the node joined, pruned, restarted or
// migrated, so the audit compares its content, not its keys, with the rebuilt index.
import type { Height } from '../../../core/types/index.ts'
import type { OnStep } from '../../../util/progress.ts'
import { type CheckedStore, checked } from '../checked-store.ts'
import { unlessDamaged } from '../errors.ts'
import { describeKey, kindOf } from '../key-names.ts'
import type { KeyValueStore } from '../key-value.ts'
import { allOf, type KeyKind, messagePositionKey, metaKeys } from '../keys.ts'
import { checksumFault } from '../checksummed.ts'
import { decodeMessagePositions } from '../records.ts'
import { decodeEntries, type Entry } from './entries.ts'
import { decodeManifest, isPageOf, type Manifest, pageKey, type Segment } from './manifest.ts'
import { dueMerges } from './merge.ts'
import { MessageIndex } from './message-index.ts'
import { oldEntries } from './migration.ts'
import { runOf } from './run.ts'

/** Key kinds that this file audits, besides the manifest. */
export const indexKinds: readonly KeyKind[] = ['messagePosition', 'messageFilter', 'indexPage']

interface IndexAuditOptions {
  readonly stored: KeyValueStore
  readonly rebuilt: KeyValueStore
  /** Entries of other heights are not compared. */
  readonly heights: { readonly from: Height; readonly to: Height }
  readonly onProblem: (problem: string) => void
  readonly onStep?: OnStep
}

/** @throws StorageError if a store fails. */
export async function auditIndex(options: IndexAuditOptions): Promise<void> {
  const [stored, rebuilt] = [checked(options.stored), checked(options.rebuilt)]
  const { heights, onProblem } = options
  let isReadable = true
  for await (const [key, fault] of faultsOfKeys(stored)) {
    onProblem(`${describeKey(key)}: ${fault}`)
    isReadable = false
  }
  if (!isReadable) return
  const [own, due] = [await MessageIndex.open(stored), await MessageIndex.open(rebuilt)]
  const report = ({ id, height }: Entry, fault: string) => {
    if (height >= heights.from && height <= heights.to)
      onProblem(`message position (message ${id}, height ${height}): ${fault}`)
  }
  let done = 0
  const lookUp = async (index: MessageIndex, entries: readonly Entry[]) => {
    await options.onStep?.(done, 2 * due.entryCount)
    done += entries.length
    return absentFrom(index, entries)
  }
  for await (const entries of allEntries(stored, own))
    for (const entry of await lookUp(due, entries)) report(entry, 'not of this chain')
  const isInOldForm = await oldLookup(stored)
  for await (const page of due.pages())
    for (const entry of await lookUp(own, decodeEntries(page))) {
      if (isInOldForm(entry)) continue
      // Older releases kept only the latest position of a repeated message.
      const [newest] = await own.find([entry.id])
      if ((newest?.height ?? 0) <= entry.height) report(entry, 'missing')
    }
}

/** Keys that are damaged, missing or not in the manifest. */
async function* faultsOfKeys(store: CheckedStore): AsyncGenerator<readonly [key: Uint8Array, fault: string]> {
  const stored = unlessDamaged(() => store.get(metaKeys.indexManifest))
  const manifest = stored && decodeManifest(stored)
  if (manifest === undefined && store.has(metaKeys.indexManifest))
    yield [metaKeys.indexManifest, 'checksum mismatch']
  let hasPages = false
  for (const kind of indexKinds)
    for await (const [key, value] of store.raw.iterate(allOf(kind))) {
      // `auditStore` reports keys of the wrong length.
      if (kindOf(key) !== kind) continue
      hasPages ||= kind === 'indexPage'
      const isWhole =
        kind === 'messageFilter'
          ? checksumFault(key, value) === undefined
          : unlessDamaged(() => store.valueOf(key, value)) !== undefined
      if (!isWhole) yield [key, 'checksum mismatch']
      else if (kind === 'indexPage' && manifest !== undefined && !isNamed(key, manifest))
        yield [key, 'not in the manifest']
    }
  if (hasPages && !store.has(metaKeys.indexManifest)) yield [metaKeys.indexManifest, 'missing']
  for (const segment of manifest === undefined ? [] : [manifest.log, ...manifest.runs])
    for (let page = 0; page < segment.pageCount; page += 1)
      if (!store.has(pageKey(segment, page))) yield [pageKey(segment, page), 'missing']
}

/** Includes the pages of an unfinished merge. */
function isNamed(key: Uint8Array, { log, runs, garbage }: Manifest): boolean {
  const isIn = (segment: Segment) => isPageOf(segment, key)
  return isIn(log) || runs.some(isIn) || garbage.some(isIn) || dueMerges(runs).map(runOf).some(isIn)
}

async function* allEntries(store: CheckedStore, index: MessageIndex): AsyncGenerator<readonly Entry[]> {
  for await (const page of index.pages()) yield decodeEntries(page)
  for await (const { entries } of oldEntries(store)) yield entries
}

/** The entries that an index lookup does not find at their position. */
async function absentFrom(index: MessageIndex, entries: readonly Entry[]): Promise<Entry[]> {
  const newest = await index.find(entries.map(({ id }) => id))
  const absent: Entry[] = []
  for (const [at, entry] of entries.entries()) {
    const isRepeated = (newest[at]?.height ?? 0) > entry.height
    const [position] = isRepeated ? await index.find([entry.id], entry.height) : [newest[at]]
    if (position?.height !== entry.height || position.index !== entry.index) absent.push(entry)
  }
  return absent
}

/** Returns a predicate: whether the keys of formats 5 to 7 record an entry's message at or above its height. */
async function oldLookup(store: CheckedStore): Promise<(entry: Entry) => boolean> {
  const newestOf = (value: Uint8Array | undefined) => (value && decodeMessagePositions(value)[0]?.height) ?? 0
  const lastHeights = new Map<number, Height>()
  for await (const [key, value] of store.iterate(allOf('messagePosition'))) {
    const part = Buffer.from(key).readUInt32BE(1)
    lastHeights.set(part, Math.max(lastHeights.get(part) ?? 0, newestOf(value)))
  }
  const parts = [...lastHeights]
  return ({ id, height }) =>
    parts.some(
      ([part, last]) => last >= height && newestOf(store.get(messagePositionKey(part, id))) >= height,
    )
}
