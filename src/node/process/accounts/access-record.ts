// Keeps the record of who uses this node up to date, for `diseq access` and the log.
import type { Accounts } from '../../../state/accounts/index.ts'
import type { Network } from '../../network/index.ts'
import type { OpenHome } from '../open-home.ts'
import { LastSeen } from './last-seen.ts'
import { TokenLog } from './token-log.ts'

export interface AccessRecord {
  readonly lastSeen: LastSeen
  readonly tokens: TokenLog
}

/** A crash loses at most the sightings of this time. */
const saveIntervalMs = 60_000

/** Runs until the node stops. */
export async function openAccessRecord(
  { paths, parts, log }: OpenHome,
  accounts: Accounts,
  network: () => Pick<Network, 'connections' | 'access'>,
): Promise<AccessRecord> {
  const lastSeen = new LastSeen(paths.lastSeen, log)
  await lastSeen.load()
  const tokens = new TokenLog({ accounts, lastSeen, log, nowMs: () => Date.now() })
  accounts.observer = tokens
  const timer = setInterval(() => {
    for (const { peer, host } of network().connections())
      if (network().access.isKnown(peer)) lastSeen.note(`peer ${peer}`, host, Date.now())
    void lastSeen.save()
  }, saveIntervalMs).unref()
  parts.add(() => {
    clearInterval(timer)
    return lastSeen.save()
  })
  return { lastSeen, tokens }
}
