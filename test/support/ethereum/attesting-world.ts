// The attesting parts of several nodes over one real chain, in virtual time. Keys and signatures are real, and each request
// and answer passes its encoding.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import {
  type Attestation,
  type AttesterList,
  type AttestReply,
  type AttestRequest,
  attesterListOf,
  type AddressBinding,
  type BindingsAndLists,
  type KeptListsRequest,
  requestKinds,
  rulesOfSet,
  type SignedList,
} from '../../../src/core/codec/index.ts'
import { deriveAttestingKey } from '../../../src/node/process/signing/attesting-key.ts'
import { attestationPorts } from '../../../src/node/process/api/attestations-view.ts'
import { Attesting } from '../../../src/node/replica/attesting/attesting.ts'
import type { AttestingOptions } from '../../../src/node/replica/attesting/options.ts'
import { statementOfList } from '../../../src/node/replica/attesting/signatures.ts'
import type { AttestingKey, StoredAttesters } from '../../../src/node/replica/ports.ts'
import { ValidatorSets } from '../../../src/node/replica/validator-sets.ts'
import { nativeSchemes, createSignedVerifier } from '../../../src/node/replica/signature-schemes.ts'
import { Scheduler } from '../../../src/simulation/world/scheduler.ts'
import type { Message, PeerId, PublicKey } from '../../../src/core/types/index.ts'
import { RequestFailed } from '../../../src/util/errors.ts'
import { callsTo } from '../api-calls.ts'
import { FakeNode } from '../api-node.ts'
import type { ChainBuilderOptions } from '../chain-builder.ts'
import { powerChange } from '../power-change.ts'
import { type ProvenChain, provenChain, there } from '../proven-chain.ts'
import { unpaced } from '../../../src/util/steps.ts'

/** The answers of a node. A missing function stands for a release that does not know the request. */
interface Answering {
  readonly attest?: (request: AttestRequest, from: PeerId) => AttestReply | Promise<AttestReply>
  readonly range?: (request: AttestRequest, from: PeerId) => AttestReply | Promise<AttestReply>
  readonly attesters?: (request: KeptListsRequest, from: PeerId) => BindingsAndLists
}

/** Place of a node that no set names. */
export const follower = 99

export class AttestingWorld {
  readonly chain: ProvenChain
  readonly scheduler = new Scheduler()
  /** Everybody who can be reached. Tests put Byzantine peers here. */
  readonly answering = new Map<number, Answering>()
  readonly disks = new Map<number, StoredAttesters>()
  readonly asked: { from: number; to: number; name: string; atMs: number }[] = []
  readonly reports: string[] = []
  readonly warnings: string[] = []
  delayMs = () => 5
  readonly #nodes = new Map<number, { attesting: Attesting; sets: ValidatorSets }>()
  readonly #keys = new Map<string, AttestingKey>()

  /** A chain with a block, on which no node runs yet. @param powers 0 for those that join later. */
  static async create(
    powers: readonly number[] = [1, 1, 1, 1],
    model: Pick<ChainBuilderOptions, 'faultModel' | 'rules'> = {},
  ): Promise<AttestingWorld> {
    const world = new AttestingWorld(
      await provenChain({ powers: powers.map((power) => power || 1), ...model }),
    )
    await world.addBlock()
    if (powers.includes(0)) await world.change(powers)
    return world
  }

  private constructor(chain: ProvenChain) {
    this.chain = chain
  }

  get height(): number {
    return this.chain.builder.state.height
  }

  node(at: number): Attesting {
    return there(this.#nodes.get(at)).attesting
  }

  peerId(at: number): PeerId {
    return this.chain.builder.genesis.validators[at]?.peerId ?? (`outsider ${at}` as PeerId)
  }

  /** @param other from 1 on: another key, which the validator has signed too. */
  keyOf(validator: number, other = 0): AttestingKey & AddressBinding {
    const { builder } = this.chain
    const name = `${validator} ${other}`
    const seed = other === 0 ? there(builder.keys[validator]).votingSeed : Buffer.alloc(32, name)
    const key = this.#keys.get(name) ?? deriveAttestingKey(seed, builder.genesis.hash)
    this.#keys.set(name, key)
    return { ...key, validator, card: builder.signVote(validator, 'ethereum-address', key.address) }
  }

  /** Both cards of a validator that lies. */
  twoCardsOf(validator: number): AddressBinding[] {
    return [0, 1]
      .map((other) => this.keyOf(validator, other))
      .sort((a, b) => Buffer.compare(a.address, b.address))
  }

  /** The list of the last block with these validators. */
  listOf(validators: readonly number[]): AttesterList {
    const { state, genesis } = this.chain.builder
    const rules = rulesOfSet(state.nextSet, genesis.faultModel)
    return attesterListOf(
      this.height,
      rules,
      validators.map((at) => this.keyOf(at)),
    )
  }

  async wordOf(validator: number, ...statement: Parameters<AttestingKey['sign']>): Promise<Attestation> {
    const { address, card, sign } = this.keyOf(validator)
    return { validator, address, card, signature: await sign(...statement) }
  }

  async signed(list: AttesterList, by: readonly number[]): Promise<SignedList> {
    const { kind, bytes } = statementOfList(list)
    return { ...list, attestations: await Promise.all(by.map((at) => this.wordOf(at, kind, bytes))) }
  }

  async start(places: readonly number[], options: Partial<AttestingOptions> = {}): Promise<void> {
    for (const at of places) await this.#start(at, options)
  }

  /** As `kill -9`: only the disk stays. */
  stop(...places: readonly number[]): void {
    for (const at of places) {
      this.#nodes.delete(at)
      this.answering.delete(at)
    }
  }

  async addBlock(messages: readonly Message[] = []): Promise<void> {
    const { builder } = this.chain
    await builder.addBlock({ messages })
    for (const { sets, attesting } of this.#nodes.values()) {
      sets.advance(this.height, builder.state.nextSet)
      attesting.lists.onFinal()
    }
  }

  /** Adds the block with the request, and the last block of the old set. */
  async change(powers: readonly number[]): Promise<void> {
    await this.addBlock([powerChange(this.chain.builder, powers)])
    await this.addBlock()
    assert.deepEqual(
      this.chain.builder.state.set.validators.map(({ power }) => power),
      powers,
    )
  }

  pass(timeMs = 30_000, isDone = () => false): Promise<void> {
    return this.scheduler.runUntil(this.scheduler.nowMs + timeMs, isDone)
  }

  /** Lets time pass until the work is done. */
  async result<T>(work: Promise<T> | T): Promise<T> {
    let isDone = false
    const done = Promise.resolve(work).finally(() => {
      isDone = true
    })
    const untilMs = this.scheduler.nowMs + 120_000
    for (await new Promise(setImmediate); !isDone; await new Promise(setImmediate)) {
      assert(this.scheduler.nowMs < untilMs, 'the work does not end')
      await this.pass(50, () => isDone)
    }
    return done
  }

  /** A node's answer to an outsider. */
  answerOf(at: number, request: AttestRequest): Promise<AttestReply> {
    return this.result(this.node(at).answer(request, this.peerId(follower)))
  }

  /** The validators of each list on a node's disk. */
  keptBy(at: number): string[] {
    return (this.disks.get(at)?.lists ?? []).map(({ attesters }) =>
      attesters.map(({ validator }) => validator).join(''),
    )
  }

  /** Options of a client that asks a node by the real routes. @param change makes the node lie. */
  clientOf(t: TestContext, at: () => number, change = (_path: string, body: never): unknown => body) {
    const { builder, maker } = this.chain
    const textOf = (proof: object | undefined) => proof && JSON.stringify(proof)
    const node = Object.assign(new FakeNode(), {
      finalityProof: async (id: never) => textOf(await maker.finality(id)),
      headers: async (range: never) => textOf(await maker.headers(range)),
      setChain: async (after: number) => textOf(await maker.sets(after)),
      genesisText: () => this.chain.genesisText,
    })
    const { get } = callsTo(t, {}, node)
    const fetch: typeof globalThis.fetch = async (input) => {
      const { pathname, search } = new URL(String(input))
      if (pathname === '/v1/status')
        return Response.json({ finalHeight: this.height, genesisHash: builder.genesis.hash })
      const ports = attestationPorts({
        replica: { ...this.#nodes.get(at()), head: builder } as never,
        store: builder.store,
      })
      for (const [name, port] of Object.entries(ports))
        Object.assign(node, {
          [name]: (asked: never) => this.result<unknown>(port(asked, (read) => read(unpaced))),
        })
      const reply = await get(pathname + search)
      return Response.json(change(pathname, reply.json()), { status: reply.statusCode })
    }
    return { nodes: ['http://node'], fetch }
  }

  async #start(at: number, options: Partial<AttestingOptions>): Promise<void> {
    const { builder } = this.chain
    const { genesis, store } = builder
    const sets = await ValidatorSets.of(genesis, store)
    const schedule = (delayMs: number, action: () => void) =>
      this.scheduler.after(delayMs, () => this.#nodes.get(at)?.sets === sets && action())
    const ignore = () => undefined
    const warn = (_: object, text: string) => void this.warnings.push(text)
    const attesting = new Attesting({
      ...{ genesis, sets, store, head: builder, anchor: { isTied: true } },
      keys: { votingKey: genesis.validators[at]?.votingKey ?? ('none' as PublicKey) },
      attestingKey: at === follower ? undefined : this.keyOf(at),
      attesterStore: {
        known: this.disks.get(at) ?? { cards: [], lists: [] },
        save: async (kept) => void this.disks.set(at, kept),
      },
      verifySigned: createSignedVerifier(genesis, nativeSchemes),
      transport: {
        peers: () =>
          [...this.answering.keys()]
            .filter((each) => each !== at)
            .sort((a, b) => a - b)
            .map((each) => this.peerId(each))
            .map((peerId) => ({ peerId, validator: sets.members.get(peerId) ?? null })),
        ask: ((peer: PeerId, name: keyof Answering, request: never) =>
          new Promise((resolve, reject) => {
            const kind = requestKinds(genesis, {} as never)[name]
            const to = this.#indexOf(peer)
            this.asked.push({ from: at, to, name, atMs: this.scheduler.nowMs })
            schedule(kind.timeoutMs, () => reject(new RequestFailed('timeout')))
            const answer = async () => {
              const decoded = kind.decode(kind.encode(request))
              assert(decoded.ok)
              const answered = await there(this.answering.get(to)?.[name])(
                decoded.value as never,
                this.peerId(at),
              )
              const reply = kind.read(
                there((kind.records(answered as never) as Uint8Array[])[0]),
                () => [],
                request,
              )
              assert(reply.ok)
              schedule(this.delayMs(), () => resolve(reply.value))
            }
            schedule(
              this.delayMs(),
              () => void answer().catch((cause: unknown) => reject(new RequestFailed('broken', { cause }))),
            )
          })) as never,
        reportPeer: (peer, reason) => void this.reports.push(`${this.#indexOf(peer)}: ${reason}`),
      },
      clock: { elapsedMs: () => this.scheduler.nowMs, schedule },
      log: { debug: ignore, info: ignore, warn, error: warn },
      ...options,
    })
    this.#nodes.set(at, { attesting, sets })
    this.answering.set(at, {
      attest: (request, from) => attesting.answer(request, from),
      range: (request, from) => attesting.answer(request, from),
      attesters: (request, from) => attesting.lists.answer(request, from),
    })
    attesting.lists.start()
  }

  #indexOf(peer: PeerId): number {
    const place = this.chain.builder.genesis.validators.findIndex(({ peerId }) => peerId === peer)
    return place < 0 ? follower : place
  }
}
