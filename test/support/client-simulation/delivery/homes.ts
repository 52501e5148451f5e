// What `diseq backup` and `diseq restore` do to a simulated node's home.
import type { SimulatedNode } from '../../../../src/simulation/node.ts'
import { type DiskImage, emptyImage } from '../../../../src/simulation/world/disk.ts'
import { allOf, metaKeys } from '../../../../src/state/storage/index.ts'
import type { Checkpoint } from '../../../../src/core/types/index.ts'

export interface Backup {
  readonly database: DiskImage
  readonly checkpoint: Checkpoint | undefined
}

/** What is left of a node that was never backed up with `--database`. */
export const keysOnly: Backup = { database: emptyImage, checkpoint: undefined }

/** `diseq backup --database`, without the records that `prepareRestored` deletes. */
export async function backUp(node: SimulatedNode): Promise<Backup> {
  const { values, pages } = node.disk.image()
  const kept = new Map(values)
  for (const kind of ['poolBatch', 'logEntry', 'frame'] as const)
    for (const key of node.disk.keysOf(allOf(kind))) kept.delete(textOf(key))
  return { database: { values: kept, pages }, checkpoint: await checkpointOf(node) }
}

/** `diseq restore` on a new disk. The node must be down. */
export async function restore(node: SimulatedNode, { database, checkpoint }: Backup): Promise<void> {
  node.history.reset()
  node.history.checkpoint = checkpoint
  node.disk.restore(database)
  node.record.restore(undefined)
  await node.resume({ isDecided: false })
}

/** "Start from another node's database" in the manual: the keys and the signing record stay. The node must be down. */
export function adoptDatabase(node: SimulatedNode, { database: { values, pages } }: Backup): void {
  const kept = new Map(values)
  kept.delete(textOf(metaKeys.signingNumber))
  node.history.reset()
  node.disk.restore({ values: kept, pages })
}

/** "A lost database" in the manual: the signing record and the checkpoint stay. The node must be down. */
export function deleteDatabase(node: SimulatedNode): void {
  node.history.reset()
  node.disk.restore(emptyImage)
}

/** The checkpoint of a backup: the node's last block, unless it is still syncing up to its own checkpoint. */
export async function checkpointOf({
  replica,
  store,
  history,
}: SimulatedNode): Promise<Checkpoint | undefined> {
  if (replica === undefined || store === undefined) return history.checkpoint
  const { height, blockId, set } = replica.head.state
  if (height <= (history.checkpoint?.height ?? 0)) return history.checkpoint
  const stored = (await store.readServedSets()).findLast(({ from }) => from <= height + 1)
  return { height, blockId, set, from: stored === undefined ? 1 : Math.max(stored.from, store.firstHeight) }
}

/** A key as a disk image has it. */
function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}
