// Resolves `/dnsaddr/NAME`, libp2p's convention for several bootstrap peers under one DNS name: each TXT record of
// `_dnsaddr.NAME` is `dnsaddr=MULTIADDR`. libp2p's own resolver fails on the first malformed record, and dials only one peer.
import { names } from '../../dns/index.ts'
import { type PeerAddress, parseAddress, parseDnsaddr } from '../../../state/home/peer-address.ts'

/** Maximum names resolved for one address, including its own. */
const namesMax = 8

/** Resolves a `/dnsaddr/` address to peers, following nested names. Records without a peer id are skipped.
 *  @throws NameError if no peer was found and DNS has failed. */
export async function resolveDnsaddr(address: string): Promise<PeerAddress[]> {
  const wanted = parseDnsaddr(address)
  const toQuery = new Set(wanted === undefined ? [] : [wanted.name])
  const found: PeerAddress[] = []
  let failure: unknown
  for (const name of toQuery) {
    const records = await names.textRecords(`_dnsaddr.${name}`).catch((error: unknown) => {
      failure ??= error
      return []
    })
    for (const record of records) {
      const text = /^dnsaddr=(\S+)$/.exec(record.trim())?.[1] ?? ''
      const [further, parsed] = [parseDnsaddr(text), parseAddress(text)]
      if (further !== undefined && toQuery.size < namesMax) toQuery.add(further.name)
      if (parsed?.peer !== undefined && (wanted?.peer ?? parsed.peer) === parsed.peer) found.push(parsed)
    }
  }
  if (found.length === 0 && failure !== undefined) throw failure
  return found
}
