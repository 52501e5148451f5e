// Turns a copy of a database into one that a node may start from, by deleting what was true only when the copy was made.
import type { Genesis, Height } from '../../../core/types/index.ts'
import { ChainStore } from '../chain-store.ts'
import { corrupted } from '../errors.ts'
import type { WriteOperation } from '../key-value.ts'
import { allOf, metaKeys } from '../keys.ts'
import { LevelStore } from '../level.ts'

/** Deletes the pool, the submission log and the votes of the unfinished height. The pending messages have probably become
 *  final since, and their senders resend the others (protocol CL4).
 *  @param options.height of the copy's last block. @param options.isOwn false if another key will sign with it.
 *  @returns its signing number. @throws StorageError */
export async function prepareRestored(
  directory: string,
  { genesis, height, isOwn }: { readonly genesis: Genesis; readonly height: Height; readonly isOwn: boolean },
): Promise<number> {
  const level = await LevelStore.open(directory)
  try {
    const operations: WriteOperation[] = isOwn ? [] : [{ type: 'del', key: metaKeys.signingNumber }]
    for (const kind of ['poolBatch', 'logEntry', 'frame'] as const)
      for await (const [key] of level.iterate(allOf(kind))) operations.push({ type: 'del', key })
    await level.write(operations, { sync: true })
    const { tip, signingNumber } = await ChainStore.open({ store: level, genesis, isReadOnly: true })
    if (level.hasLostWrites || tip.height < height) throw corrupted('write-ahead log', 'it lacks writes')
    return signingNumber
  } finally {
    await level.close()
  }
}
