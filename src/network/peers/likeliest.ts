// Orders the addresses that a peer names by the chance that they work from here.
import { parseAddress, scopeOf, scopes } from './address.ts'

/** Addresses that a peer names, the most likely first: those at the host from which it connected, then public ones,
 *  private ones (perhaps of its containers), and those of its own machine. If it does not name the host from which it
 *  connected, that host is tried with the named port: behind a router that forwards the port, only other nodes see the
 *  peer's public address.
 *  @param cameFrom address from which it connected; undefined if this node dialled. */
export function likeliestFirst(named: readonly string[], cameFrom?: string): string[] {
  const addresses = [...new Set(named.flatMap((text) => parseAddress(text)?.address ?? []))]
  const seenHost = cameFrom === undefined ? undefined : hostOf(cameFrom)
  const isSeen = (address: string) => seenHost !== undefined && hostOf(address) === seenHost
  const unlikelihood = (address: string) => (isSeen(address) ? 0 : 1 + scopes.public - scopeOf(address))
  const sorted = addresses.sort((one, other) => unlikelihood(one) - unlikelihood(other))
  const [likeliest] = sorted
  if (seenHost === undefined || likeliest === undefined || isSeen(likeliest)) return sorted
  const guess = `${seenHost}/tcp/${portOf(likeliest)}`
  const publicCount = sorted.filter((address) => unlikelihood(address) === 1).length
  return parseAddress(guess) === undefined ? sorted : sorted.toSpliced(publicCount, 0, guess)
}

function hostOf(address: string): string {
  return address.split('/').slice(0, 3).join('/')
}

function portOf(address: string): string {
  return address.split('/')[4] ?? ''
}
