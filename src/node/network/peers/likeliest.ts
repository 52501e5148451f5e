// Ranks a peer's advertised addresses by how likely they are to be reachable from here.
import { parseAddress, scopeOf, scopes } from '../../../state/home/peer-address.ts'

/** Sorts a peer's advertised addresses: first those on the host that the peer connected from, then public ones, then
 *  private ones (which may belong to its containers), then loopback ones. If the peer does not advertise the host that
 *  it connected from, that host is added with the advertised port, because a peer behind NAT with port forwarding does
 *  not know its own public address.
 *  @param cameFrom the address that the peer connected from; undefined if this node dialled. */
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
