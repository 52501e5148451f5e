// The settings and peers in a backup without keys: what another operator's node needs to join, and nothing private.
import { join } from 'node:path'
import { restrictsReading } from '../../accounts/index.ts'
import { isDamage, type KnownPeer, PeerFile } from '../../storage/index.ts'
import { exists, replaceFileSync } from '../../storage/whole-file.ts'
import { quietly } from '../../../util/quietly.ts'
import { accountsOfHome } from '../accounts-file.ts'
import { refusesAnonymousWrites, isClosedGenesis } from '../closed.ts'
import { defaultConfig, type Settings } from '../config.ts'
import { configFileText } from '../config-file.ts'
import { recordGuards } from '../guards.ts'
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

export async function writePublicFiles(home: string, settings: Settings, directory: string): Promise<void> {
  const { config } = settings
  // Share only the addresses that peer exchange would share.
  const isPublic = (peer: string) =>
    config.pex === 'on' && !config.privatePeerIds.some((id) => peer.endsWith(id))
  const own = ownPeer(home, config)
  // This node goes into peers.json as well as `bootstrap`, because a home that already has a config.yaml keeps its own.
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
  const guards = guardsOfCopy(home, settings)
  if (guards !== undefined) recordGuards(directory, { ...defaultConfig(), ...guards })
}

/** The guards that keep a node restored from this backup as restricted as this one, although the backup has no
 *  accounts. They go into guards.yaml, because the target home may keep its own config.yaml. Undefined if none are
 *  needed: anyone may read from this node, or the chain id already marks the network as closed. */
function guardsOfCopy(home: string, settings: Settings): Partial<NodeConfig> | undefined {
  if (refusesAnonymousWrites(settings.config))
    return isClosedGenesis(homePaths(home).genesis) ? undefined : { closed: 'on' }
  // If the accounts file is lost or invalid, assume that it restricted reading.
  const isPublic = quietly(() => !restrictsReading(accountsOfHome(home, settings) ?? {}))
  return isPublic ? undefined : { permissioned: 'on', requireAccounts: 'on' }
}

/** Peers are only hints, so a damaged list counts as empty. */
export async function peersIn(directory: string): Promise<KnownPeer[]> {
  const loading = new PeerFile(homePaths(directory).peers).load()
  return (await loading.catch((error: unknown) => (isDamage(error) ? [] : Promise.reject(error)))) ?? []
}

/** This node as a peer entry; empty unless its settings name an address that others can dial. */
function ownPeer(home: string, { announce, p2p }: NodeConfig): KnownPeer[] {
  if (!exists(homePaths(home).nodeSeed)) return []
  const addresses = (announce.length > 0 ? announce : p2p)
    .filter((address) => !/^\/ip[46]\/(0\.0\.0\.0|::)\/|\/tcp\/0$/.test(address))
    .map((address) => address.replace(/\/p2p\/.*/, ''))
  return addresses.length > 0 ? [{ peerId: peerIdOfHome(home), addresses }] : []
}
