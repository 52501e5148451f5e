// Releases the incoming keys that release 0.9.0 recorded with a denial.
import { isDeepStrictEqual } from 'node:util'
import { splitEntry } from '../../../accounts/index.ts'
import { readDenials } from '../../../home/denials-file.ts'
import { homePaths } from '../../../home/home-paths.ts'
import type { AccessView } from '../../../node/api/access-view.ts'
import { rewrite } from '../../file-edits.ts'
import { type Peer, peerOf } from './peer-names.ts'

/** Marks the covered keys as denied incoming ones, so that `allow` releases them without putting them on the allowlist. */
export function markCovered(home: string, peers: readonly Peer[]): Peer[] {
  const entries = Object.values(readDenials(homePaths(home).denials)).flat()
  const covered = new Set<string>(entries.map((entry) => splitEntry(entry).peer))
  return peers.map((peer) =>
    covered.has(peer.peerId) ? { ...peer, reasons: [...peer.reasons, 'incoming', 'denylist'] } : peer,
  )
}

/** Call while the lists are locked. An allowed company's keys stay recorded while they are denied, so that `allow` still only
 *  releases them. */
export function uncoverKeys(home: string, allowed: readonly Peer[], view: AccessView | undefined): void {
  const isAllowed = (id: string) => allowed.some(({ peerId }) => peerId === id)
  const stays = (company: string, { peerId, reasons }: Peer) =>
    !isAllowed(peerId) && (!isAllowed(company) || reasons.includes('denylist'))
  const path = homePaths(home).denials
  const before = readDenials(path)
  const entries = Object.entries(before).map(
    ([company, keys]) =>
      [company, keys.filter((key) => stays(company, peerOf(splitEntry(key).peer, view)))] as const,
  )
  const after = Object.fromEntries(entries.filter(([, keys]) => keys.length > 0))
  if (!isDeepStrictEqual(before, after)) rewrite(path, `${JSON.stringify(after, null, 2)}\n`)
}
