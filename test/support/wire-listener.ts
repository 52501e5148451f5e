// An outsider that joins a network's gossip and records every signed statement. It answers nothing, and sends only what
// a test tells it to.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { Answers, Frame } from '../../src/core/codec/index.ts'
import { Network, type NetworkHandler, type VerifiedFrame } from '../../src/node/network/index.ts'
import type { BlockId, Genesis, Height } from '../../src/core/types/index.ts'
import { fixedSets } from './fixed-sets.ts'
import { defer, type TestScope } from './scope.ts'
import type { SignatureLedger } from './signature-ledger.ts'
import { waitFor } from './wait.ts'

/** The network to join. */
export interface HeardNetwork {
  readonly genesis: Genesis
  readonly nodes: readonly { readonly p2pAddress: string }[]
  readonly running: readonly unknown[]
  /** The identity to join with, if the network is permissioned. */
  readonly listenerSeed?: Uint8Array | undefined
}

export class WireListener {
  readonly ledger: SignatureLedger
  readonly #network: Network
  readonly #addresses: readonly string[]
  readonly #counts = new Map<string, number>()
  #final: Height = 0

  /** Joins through the first nodes. Leaves when the test ends. */
  static async join(test: TestScope, network: HeardNetwork, ledger: SignatureLedger): Promise<WireListener> {
    const listener = new WireListener(network, ledger)
    await listener.#network.start()
    defer(test, () => listener.#network.stop())
    await waitFor('the listener is greeted by all nodes', () => listener.nodeCount === network.running.length)
    return listener
  }

  private constructor({ genesis, nodes, listenerSeed }: HeardNetwork, ledger: SignatureLedger) {
    this.ledger = ledger
    this.#addresses = nodes.map(({ p2pAddress }) => p2pAddress)
    this.#network = new Network({
      genesis,
      sets: fixedSets(genesis),
      identitySeed: listenerSeed ?? randomBytes(32),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      bootstrap: this.#addresses,
      handler: this.#handler(genesis.hash),
      settings: { statusIntervalMs: 500, redialMaxMs: 1_000 },
    })
  }

  /** Number of the given nodes that greeted it. Other nodes of the network, such as a bootstrap peer, find it too. */
  get nodeCount(): number {
    const greeted = this.#network.chainPeers().map(String)
    return this.#addresses.filter((address) => greeted.some((peer) => address.endsWith(`/p2p/${peer}`)))
      .length
  }

  /** Number of received frames by kind. */
  get counts(): Record<string, number> {
    return Object.fromEntries(this.#counts)
  }

  /** A ledger without conflicts says nothing about the wire unless signatures have arrived there. */
  assertHeard(): void {
    assert.ok(this.#counts.has('vote') || this.#counts.has('certificate'), 'the listener heard no signature')
  }

  /** Gossips any frame. */
  say(frame: Frame): void {
    this.#network.publish(frame)
  }

  #hear(frame: VerifiedFrame): void {
    this.#counts.set(frame.kind, (this.#counts.get(frame.kind) ?? 0) + 1)
    switch (frame.kind) {
      case 'vote':
        this.ledger.addVote(frame.vote, 'wire')
        return
      case 'certificate': {
        const { certificate } = frame
        this.ledger.addCertificate(certificate, 'wire')
        if (certificate.kind === 'finalization') this.#final = Math.max(this.#final, certificate.height)
        return
      }
      case 'pool-commitment': {
        const { height, validator, bytes } = frame.commitment
        const content = Buffer.from(bytes).toString('hex')
        this.ledger.add({ kind: 'pool-commitment', height, validator, content }, 'wire')
        return
      }
      case 'proposal': {
        const { height, view, leader, blockId, block, justification } = frame.proposal
        this.ledger.add({ kind: 'proposal', height, view, validator: leader, content: blockId }, 'wire')
        if (block !== undefined) this.ledger.addBlock(block, 'wire')
        for (const certificate of justification) this.ledger.addCertificate(certificate, 'wire')
      }
    }
  }

  #handler(genesisHash: Genesis['hash']): NetworkHandler {
    const silent = () => undefined
    return {
      onFrame: (frame) => this.#hear(frame),
      onAhead: (height) => {
        this.#final = Math.max(this.#final, height - 1)
      },
      heightWindow: () => ({ final: this.#final }),
      status: () => ({
        genesisHash,
        finalHeight: 0,
        finalBlockId: genesisHash as unknown as BlockId,
        holding: { height: 1, view: 0, commitments: [], views: [] },
      }),
      // Nobody gets anything else from it.
      answers: {
        view: () => [],
        batches: () => [],
        sets: () => ({ firstBlock: 1, links: [] }),
        ids: () => [],
        blocks: () => [],
      } as Partial<Answers> as Answers,
      onPushed: silent,
      onPeerStatus: (_peer, { finalHeight }) => {
        this.#final = Math.max(this.#final, finalHeight)
      },
      loadPeers: async () => [],
      savePeers: async () => undefined,
      log: { debug: silent, info: silent, warn: silent, error: silent },
    }
  }
}
