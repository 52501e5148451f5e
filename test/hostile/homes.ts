// Creates the homes of a deployment, configured as the manual says.
import { rmSync, writeFileSync } from 'node:fs'
import { closedSuffix } from '../../src/state/home/closed.ts'
import type { NodeConfig } from '../../src/state/home/config.ts'
import { makeGenesis } from '../../src/state/home/genesis.ts'
import { homePaths, makeHome } from '../../src/state/home/home.ts'
import { type NodeKeys, publicKeysOf, randomKeys, writeKeys } from '../../src/state/home/keys.ts'
import type { SignerAddress } from '../../src/state/home/signer-address.ts'
import { validatorRecordOf } from '../../src/state/home/validator-record.ts'
import type { Genesis, PeerId, PublicKey } from '../../src/core/types/index.ts'
import { closed, tokensOf } from '../support/accounts.ts'
import { type Deployment, nodesIn, publicNodesIn, sentriesOf } from './deployment.ts'
import { addressOf, httpPort, nameOf, p2pPort } from './hosts.ts'

/** The account of the run's clients in a closed deployment. */
export const clientAccount = 'clients'

export class Homes {
  readonly genesis: Genesis
  /** Keys of the outside peer that records signatures. A closed deployment allows it. */
  readonly listenerKeys = randomKeys()
  readonly #deployment: Deployment
  readonly #keys = new Map<number, NodeKeys>()

  constructor(chain: string, deployment: Deployment) {
    const chainId = deployment.isClosed ? `${chain}${closedSuffix}` : chain
    this.#deployment = deployment
    const records = Array.from({ length: deployment.validators }, (_, index) => {
      const name = `node${index}`
      return {
        source: name,
        text: JSON.stringify(validatorRecordOf(this.#keysOf(index), { name, power: 1 })),
      }
    })
    this.genesis = makeGenesis({ chainId, records, faultModel: 'byzantine', time: Date.now() })
  }

  peerIdOf(node: number): PeerId {
    return publicKeysOf(this.#keysOf(node)).peerId
  }

  /** A node's multiaddr, with its IP address unless `isByName`. */
  p2pAddressOf(node: number, isByName = false): string {
    return `${listenAddressOf(node, isByName)}/p2p/${this.peerIdOf(node)}`
  }

  /** @param signer for the validator whose voting key is on a remote signer. */
  makeNode(home: string, node: number, signer?: SignerAddress): void {
    const { isClosed } = this.#deployment
    const paths = homePaths(home)
    const config: Partial<NodeConfig> = {
      http: { host: addressOf(node), port: httpPort },
      p2p: [listenAddressOf(node, false)],
      // One client sends all requests.
      rateLimitPerSecond: 0,
      ...this.#peersOf(node),
      ...(isClosed ? this.#guardsOf(node) : {}),
      ...(signer === undefined ? {} : { signer }),
    }
    writeKeys(home, this.#keysOf(node))
    makeHome({ home, genesis: this.genesis, config })
    if (signer !== undefined) rmSync(paths.votingSeed)
    const terms = { owner: 'self', bytesPerDay: '1PB', read: 'all' }
    const accounts = { [clientAccount]: { ...terms, ...tokensOf(clientAccount) } }
    const anonymousClients = { ...closed.anonymousClients, read: 'none' }
    if (isClosed) writeFileSync(paths.accounts, JSON.stringify({ ...closed, anonymousClients, accounts }))
  }

  /** @returns the key of the validator's node, which the signer has to allow. */
  makeSigner(home: string, validator: number): PublicKey {
    writeKeys(home, this.#keysOf(validator))
    makeHome({ home, genesis: this.genesis, config: {} })
    return publicKeysOf(this.#keysOf(validator)).nodeKey
  }

  #peersOf(node: number): Partial<NodeConfig> {
    const deployment = this.#deployment
    const { isByName, sites } = deployment
    const addressesOf = (peers: readonly number[]) => peers.map((peer) => this.p2pAddressOf(peer, isByName))
    const sentries = sentriesOf(deployment, node)
    if (sentries !== undefined) return { pex: 'off', persistentPeers: addressesOf(sentries) }
    const guarded = sites.find((site) => site.sentries.includes(node))?.validators ?? []
    const others = publicNodesIn(deployment).filter((peer) => peer !== node)
    return {
      bootstrap: addressesOf(others.slice(0, 2)),
      privatePeerIds: guarded.map((validator) => this.peerIdOf(validator)),
      announce: isByName ? [listenAddressOf(node, true)] : [],
    }
  }

  /** Validators need no entry on an allowlist. Sentries do, also so that what they relay needs no account. */
  #guardsOf(node: number): Partial<NodeConfig> {
    const deployment = this.#deployment
    const own = sentriesOf(deployment, node)
    const sentries =
      own ?? nodesIn(deployment).filter((peer) => peer >= deployment.validators && peer !== node)
    const listener = own === undefined ? [publicKeysOf(this.listenerKeys).peerId] : []
    return {
      allowlist: [...sentries.map((peer) => this.peerIdOf(peer)), ...listener].map((id) => `${id}@self`),
    }
  }

  #keysOf(node: number): NodeKeys {
    const keys = this.#keys.get(node) ?? randomKeys()
    this.#keys.set(node, keys)
    return keys
  }
}

function listenAddressOf(node: number, isByName: boolean): string {
  return `${isByName ? `/dns4/${nameOf(node)}` : `/ip4/${addressOf(node)}`}/tcp/${p2pPort}`
}
