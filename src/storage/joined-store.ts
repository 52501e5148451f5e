// A database that was collected from an era on (protocol E6), before it takes the place of the node's own.
import type { Genesis } from '../types/index.ts'
import { ChainStore } from './chain-store.ts'
import type { KeyValueStore } from './key-value.ts'
import { metaKeys } from './keys.ts'

/** Copies everything to the new database that no peer has: waiting messages, evidence, and the number of the last signature.
 *  @returns false if the new one is unfinished. */
export async function carryToJoined({
  old,
  joined,
  genesis,
}: {
  readonly old: KeyValueStore
  readonly joined: KeyValueStore
  readonly genesis: Genesis
}): Promise<boolean> {
  const tip = joined.get(metaKeys.tip)
  if (tip === undefined) return false
  const into = await ChainStore.open({ store: joined, genesis })
  const from = await ChainStore.open({ store: old, genesis, isReadOnly: true })
  await into.saveStep({ evidence: await from.loadEvidence(), batches: await from.loadPool() })
  await into.noteSigningNumber(from.signingNumber)
  // The note is not synced by itself.
  await joined.write([{ type: 'put', key: metaKeys.tip, value: tip }], { sync: true })
  return true
}
