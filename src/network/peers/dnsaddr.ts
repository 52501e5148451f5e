// Resolves `/dnsaddr/NAME`, libp2p's convention for several bootstrap peers under one DNS name: each TXT record of
// `_dnsaddr.NAME` is `dnsaddr=MULTIADDR`. libp2p's own resolver fails on the first malformed record, and dials only one peer.
import dns from 'node:dns/promises'
import { type PeerAddress, parseAddress, parseDnsaddr } from './address.ts'

/** Maximum names resolved for one address, including its own. */
const namesMax = 8

/** Resolves a `/dnsaddr/` address to peers, following nested names. Records without a peer id are skipped.
 *  @throws the first DNS error if no peer was found. */
export async function resolveDnsaddr(address: string): Promise<PeerAddress[]> {
  const wanted = parseDnsaddr(address)
  const names = new Set(wanted === undefined ? [] : [wanted.name])
  const found: PeerAddress[] = []
  let failure: unknown
  for (const name of names) {
    const records = await dns.resolveTxt(`_dnsaddr.${name}`).catch((error: unknown) => {
      failure ??= error
      return []
    })
    for (const chunks of records) {
      const text = /^dnsaddr=(\S+)$/.exec(chunks.join('').trim())?.[1] ?? ''
      const [further, parsed] = [parseDnsaddr(text), parseAddress(text)]
      if (further !== undefined && names.size < namesMax) names.add(further.name)
      if (parsed?.peer !== undefined && (wanted?.peer ?? parsed.peer) === parsed.peer) found.push(parsed)
    }
  }
  if (found.length === 0 && failure !== undefined) throw failure
  return found
}
