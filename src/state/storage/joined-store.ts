// Prepares a database built by state sync (protocol §3.9) to replace the node's current one.
import type { Genesis } from '../../core/types/index.ts'
import { ChainStore } from './chain-store.ts'
import type { KeyValueStore } from './key-value.ts'
import { metaKeys } from './keys.ts'

/** Copies what no peer can supply into the new database: pending messages, evidence and the signing number (the
 *  sequence number of this validator's last signature).
 *  @returns false if the new database is incomplete, or no longer ahead of the old one. */
export async function carryToJoined({
  old,
  joined,
  genesis,
}: {
  readonly old: KeyValueStore
  readonly joined: KeyValueStore
  readonly genesis: Genesis
}): Promise<boolean> {
  if (joined.get(metaKeys.tip) === undefined) return false
  const into = await ChainStore.open({ store: joined, genesis })
  const from = await ChainStore.open({ store: old, genesis, isReadOnly: true })
  if (into.tip.height <= from.tip.height) return false
  await into.saveStep({
    evidence: await from.loadEvidence(),
    batches: await from.loadPool(),
    logEntries: await from.loadLog(),
  })
  await into.noteSigningNumber(from.signingNumber, { sync: true })
  return true
}
