// The settings and peers in a backup without keys: what another operator's node needs to join, and nothing private.
import { join } from 'node:path'
import { isDamage, type KnownPeer, PeerFile } from '../../storage/index.ts'
import { exists, replaceFileSync } from '../../storage/whole-file.ts'
import { configFileText } from '../config-file.ts'
import { homePaths } from '../home-paths.ts'
import { peerIdOfHome } from '../keys.ts'
import { type NodeConfig, optionKeys, optionOf } from '../options.ts'

/** Options on which the members of a network usually agree. */
const sharedOptions: readonly string[] = [
  'closed',
  'permissioned',
  'denylist',
  'attest',
  'blockIntervalMs',
  'history',
]

export async function writePublicFiles(home: string, config: NodeConfig, directory: string): Promise<void> {
  // The same rule as for peer exchange.
  const isPublic = (peer: string) =>
    config.pex === 'on' && !config.privatePeerIds.some((id) => peer.endsWith(id))
  const own = ownPeer(home, config)
  // A home that has its own settings finds this node only among the peers.
  const peers = [...own, ...(await peersIn(home))].filter(({ peerId }) => isPublic(peerId))
  await new PeerFile(homePaths(directory).peers).save(peers)
  const chosen = optionKeys
    .filter((key) => sharedOptions.includes(key))
    .filter((key) => JSON.stringify(config[key]) !== JSON.stringify(optionOf(key).default))
  const ownAddresses = own.flatMap(({ peerId, addresses }) =>
    addresses.map((each) => `${each}/p2p/${peerId}`),
  )
  const bootstrap = [...new Set([...ownAddresses, ...config.bootstrap])].filter(isPublic)
  const shared = { ...Object.fromEntries(chosen.map((key) => [key, config[key]])), bootstrap }
  replaceFileSync(join(directory, 'config.yaml'), configFileText(shared, []))
}

/** Peers are only hints, so a damaged list counts as empty. */
export async function peersIn(directory: string): Promise<KnownPeer[]> {
  const loading = new PeerFile(homePaths(directory).peers).load()
  return (await loading.catch((error: unknown) => (isDamage(error) ? [] : Promise.reject(error)))) ?? []
}

/** Empty unless the settings name an address that others can dial. */
function ownPeer(home: string, { announce, p2p }: NodeConfig): KnownPeer[] {
  if (!exists(homePaths(home).nodeSeed)) return []
  const addresses = (announce.length > 0 ? announce : p2p)
    .filter((address) => !/^\/ip[46]\/(0\.0\.0\.0|::)\/|\/tcp\/0$/.test(address))
    .map((address) => address.replace(/\/p2p\/.*/, ''))
  return addresses.length > 0 ? [{ peerId: peerIdOfHome(home), addresses }] : []
}
