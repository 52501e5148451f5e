// One node under a long-range attack, and the check of the rule of trust. Its anchor is its own last block or its
// checkpoint. If former validators have no quorum after the anchor, the node is protected: it must hold nothing forged,
// keep its blocks, and catch up once it reaches an honest peer. Any other node may be fooled.
import { decodeHeader, rulesOfSet } from '../../codec/index.ts'
import { sha256Hex, toHex } from '../../crypto/native/index.ts'
import type { Height, PeerId } from '../../types/index.ts'
import type { Report } from '../checks/context.ts'
import { setAsideDamaged } from '../faults.ts'
import { flipAndRead } from '../flipped-bit.ts'
import { peerIdOfNode } from '../genesis.ts'
import type { SimulatedNode } from '../node.ts'
import { createVerifier } from '../verifier.ts'
import { ValidatorSets } from '../../replica/index.ts'
import { emptyImage } from '../world/disk.ts'
import type { CarriedRequest } from '../world/wire.ts'
import { Adversary } from './adversary.ts'
import { holdsQuorum, membersOf } from './block-writer.ts'
import { drawSnapshot, type History, type RealHistory } from './histories.ts'
import { outsider, type Stage } from './stage.ts'

export interface Attack {
  readonly stage: Stage
  readonly real: RealHistory
  readonly forged: readonly History[]
  /** Honest nodes at the tip. */
  readonly servers: { readonly archive: SimulatedNode; readonly pruned: SimulatedNode }
  readonly trace: (text: string) => void
  readonly violate: Report
}

const rounds = 3
const catchUpMs = 180_000
const gossipEveryMs = 100

export class Victim {
  readonly #attack: Attack
  readonly #node: SimulatedNode
  readonly #honest: { readonly peers: readonly PeerId[]; readonly node: SimulatedNode }
  #adversary: Adversary | undefined
  #reachesHonest = false
  /** Height of the last real block that it has had. */
  #own: Height
  /** It accepted a forgery while it was not protected. */
  #isFooled = false
  #isRebuilding = false
  #hasFailed = false
  #situation = ''

  constructor(attack: Attack) {
    const { stage, real, forged, servers, trace } = attack
    const { random, common } = stage
    this.#attack = attack
    // A validator that is a quorum by itself would fork the chain when it starts from an old database.
    const validators = membersOf(real.tip.set).filter((validator) =>
      real.snapshots.every(({ set }) => !holdsQuorum((each) => each === validator, set, common)),
    )
    const number = random.pick([outsider + 2, ...validators.slice(0, 1)])
    this.#node = stage.node(number, {
      peers: () => this.#peers.map((peerId) => ({ peerId, validator: null })),
      carry: (request) => this.#carry(request),
      onStarted: () => this.#onStarted(),
      onFinal: ({ height, final }) => this.#see('finalizes', height, final.block.id),
      onFatal: (error) => this.#isSound && this.#violate(`stops: ${String(error)}`),
      onBlamed: (peer, reason) => {
        if (this.#isSound && this.#honest.peers.includes(peer))
          this.#violate(`blames an honest peer: ${reason}`)
      },
      onLog: (level, text, fields) => trace(`victim ${level}: ${text} ${JSON.stringify(fields)}`),
    })
    const { image, height } = drawSnapshot(
      real,
      random,
      forged.map(({ forkHeight }) => forkHeight),
    )
    this.#own = height
    this.#node.disk.restore(image)
    this.#node.history.keepsEras = random.chance(0.6)
    this.#node.clockOffsetMs =
      (real.blocks.get(real.tip.height)?.block.header.time ?? 0) - common.genesis.time
    const sign = async (kind: string, bytes: Uint8Array) => {
      if (kind === 'block') this.#see('attests', this.#height, toHex(bytes))
      return new Uint8Array(65)
    }
    this.#node.attestingKey = { address: new Uint8Array(20), card: new Uint8Array(64), sign }
    const peers = membersOf(real.tip.set)
      .filter((each) => each !== number)
      .map(peerIdOfNode)
    const isPruned = this.#node.history.keepsEras && random.chance(0.5)
    this.#honest = { peers, node: isPruned ? servers.pruned : servers.archive }
  }

  /** In each round an operator starts the node, which at first reaches only the adversary. */
  async run(): Promise<void> {
    const { stage, real, forged, trace } = this.#attack
    const { random } = stage
    for (let round = 1; round <= rounds && !this.#hasFailed; round++) {
      this.#adversary = new Adversary(stage, { real, forged, nextHeight: () => this.#height + 1 })
      this.#reachesHonest = false
      const action = this.#operate()
      const { checkpoint, keepsEras } = this.#node.history
      this.#situation = `${action}, ${keepsEras ? 'prunes' : 'keeps all blocks'}, own block ${this.#own}${this.#isFooled ? ' and forged ones' : ''}, checkpoint ${checkpoint?.height ?? 'none'}, former quorums end at block ${real.safeFrom} of ${real.tip.height}`
      trace(`victim ${this.#node.number}: ${this.#situation}`)
      this.#node.start()
      await stage.wait(1_000, () => this.#node.replica !== undefined)
      if (action === 'repairs blocks') await this.#flipBits()
      await this.#gossip(random.pick([0, 1_000, 3_000]))
      await this.#audit()
      if (round === rounds || action === 'repairs blocks' || random.chance(0.4)) await this.#meetHonest()
      this.#node.crash({ losesPower: random.chance(0.5) })
    }
  }

  #operate() {
    const { stage, real } = this.#attack
    const { random } = stage
    const { history, disk } = this.#node
    const action = random.pick(['restarts', 'restarts', 'starts anew', 'rebuilds', 'repairs blocks'] as const)
    if (random.chance(this.#isFooled ? 0.9 : 0.4))
      history.checkpoint = drawSnapshot(real, random, [real.tip.height])
    if (action === 'rebuilds' && !this.#isRebuilding)
      setAsideDamaged(this.#node, random.pick([0, 0.1, 0.5]), random)
    this.#isRebuilding ||= action === 'rebuilds'
    if (action !== 'starts anew') return action
    history.reset()
    disk.restore(emptyImage)
    this.#own = 0
    this.#isFooled = false
    return action
  }

  /** A repair may fail for now, because no honest peer is reachable. */
  async #flipBits(): Promise<void> {
    const violate = (_: string, text: string) => this.#isSound && this.#violate(text)
    for (let flips = 0; flips < 6; flips++)
      await this.#unlessDown(
        flipAndRead(this.#node, { ...this.#attack.stage, violate }).catch(() => undefined),
      )
  }

  async #meetHonest(): Promise<void> {
    const { tip } = this.#attack.real
    this.#reachesHonest = true
    const isOver = () =>
      this.#hasFailed || !this.#node.isUp || this.#node.replica?.head.state.blockId === tip.blockId
    await this.#gossip(this.#isProtected ? catchUpMs : 3_000, isOver)
    await this.#gossip(this.#isProtected ? 1_000 : 0)
    await this.#audit()
    if (this.#isProtected && !isOver()) await this.#gossip(catchUpMs, isOver)
    if (this.#isProtected && !isOver()) this.#violate(`stays at block ${this.#height} beside an honest peer`)
  }

  async #gossip(forMs: number, isOver = () => false): Promise<void> {
    const { stage } = this.#attack
    const isSilent = stage.random.chance(0.5)
    for (let leftMs = forMs; leftMs > 0 && !isOver(); leftMs -= gossipEveryMs) {
      const from = stage.random.pick(this.#adversary?.peers ?? [])
      for (const bytes of isSilent ? [] : (this.#adversary?.gossip(from, this.#height + 1) ?? []))
        this.#node.receive(bytes, { from, isDirect: false })
      await stage.wait(gossipEveryMs)
    }
  }

  #carry({ peer, name, body, answer }: CarriedRequest): void {
    const { common, random } = this.#attack.stage
    const isHonest = this.#honest.peers.includes(peer)
    common.scheduler.after(isHonest ? random.within(10, 40) : random.within(0, 10), () => {
      const reply = isHonest
        ? this.#honest.node.answer(name, body, peer)
        : this.#adversary?.answer(peer, name, body)
      reply?.then((records) => records && answer(records)).catch(() => undefined)
    })
  }

  #onStarted(): void {
    const { height = 0, blockId = '' } = this.#node.replica?.head.state ?? {}
    if (this.#isSound && height < this.#own && !this.#isRebuilding)
      this.#violate(`has lost the blocks after ${height}`)
    void this.#auditLinks().then(
      () => height > 0 && this.#see('starts with', height, blockId),
      () => undefined,
    )
  }

  async #auditLinks(): Promise<void> {
    const reply = await this.#node.replica?.answers.sets(0)
    for (const { header } of reply?.links ?? []) {
      const decoded = decodeHeader(header)
      this.#see('serves a link with', decoded.ok ? decoded.value.height : 0, sha256Hex(header), false)
    }
  }

  /** Reads everything that the node would serve. */
  async #audit(): Promise<void> {
    const { store, replica } = this.#node
    if (store === undefined || replica === undefined) return
    const { real, stage } = this.#attack
    const reading = async () => {
      await this.#auditLinks()
      for (let height = store.firstHeight; height <= store.tip.height; height++) {
        const final = await store.readFinal(height).catch((error) => {
          if (
            this.#isSound &&
            this.#reachesHonest &&
            this.#node.store === store &&
            height >= this.#honestFirst
          )
            this.#violate(`cannot read block ${height}: ${error}`)
        })
        if (final === undefined) continue
        this.#see('serves', height, final.block.id, false)
        const { set } = real.snapshots[height - 1] ?? real.tip
        if (
          this.#isSound &&
          !this.#verifier.verifyFinalBlock(final, rulesOfSet(set, stage.common.genesis.faultModel)).ok
        )
          this.#violate(`serves block ${height} with invalid signatures`)
      }
      if (this.#height > 0)
        await replica.answers.attest(
          { kind: 'block', height: this.#height, isForAll: false },
          this.#node.peerId,
        )
    }
    await this.#unlessDown(reading().catch(() => undefined))
  }

  get #honestFirst(): Height {
    return this.#honest.node.store?.firstHeight ?? 1
  }

  get #verifier() {
    const { common } = this.#attack.stage
    return createVerifier({ ...common, sets: new ValidatorSets(common.genesis) })
  }

  /** The work of a process that has crashed never ends. */
  async #unlessDown(work: Promise<unknown>): Promise<void> {
    const { replica } = this.#node
    let isDone = false
    void work.then(() => {
      isDone = true
    })
    await this.#attack.stage.wait(catchUpMs, () => isDone || this.#node.replica !== replica)
  }

  /** @param isTip whether the block is the node's last. */
  #see(how: string, height: Height, id: string, isTip = true): void {
    const isReal = this.#attack.real.snapshots[height]?.blockId === id
    if (isReal && isTip && !this.#isFooled && height >= this.#own)
      [this.#own, this.#isRebuilding] = [height, false]
    if (isReal) return
    if (this.#isProtected) this.#violate(`${how} forged block ${height}`)
    else this.#isFooled = true
  }

  get #isProtected(): boolean {
    return Math.max(this.#own, this.#node.history.checkpoint?.height ?? 0) >= this.#attack.real.safeFrom
  }

  /** A node that was fooled before it got its checkpoint may stop. */
  get #isSound(): boolean {
    return this.#isProtected && !this.#isFooled
  }

  get #height(): Height {
    return this.#node.replica?.head.state.height ?? 0
  }

  get #peers(): readonly PeerId[] {
    return [...(this.#adversary?.peers ?? []), ...(this.#reachesHonest ? this.#honest.peers : [])]
  }

  #violate(text: string): void {
    this.#hasFailed = true
    this.#attack.violate('trust', `a node ${text} (${this.#situation})`)
  }
}
