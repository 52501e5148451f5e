// One node under a long-range attack. Its operator restarts it, gives it checkpoints and deletes or repairs its
// database, and after each start it reaches only the adversary at first.
import { toHex } from '../../core/crypto/native/index.ts'
import { isDamage } from '../../state/storage/index.ts'
import type { BlockId, Height, PeerId } from '../../core/types/index.ts'
import type { Report } from '../checks/context.ts'
import { setAsideDamaged } from '../faults.ts'
import { flipAndRead } from '../flipped-bit.ts'
import { peerIdOfNode } from '../genesis.ts'
import type { SimulatedNode } from '../node.ts'
import { emptyImage } from '../world/disk.ts'
import { piecesOf } from '../world/reply-pieces.ts'
import type { CarriedRequest } from '../world/wire.ts'
import { Adversary } from './adversary.ts'
import { holdsQuorum, membersOf } from './block-writer.ts'
import { drawSnapshot, type History, type RealHistory } from './histories.ts'
import { outsider, type Stage } from './stage.ts'
import { TrustCheck } from './trust-check.ts'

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
const actions = ['restarts', 'restarts', 'starts anew', 'rebuilds', 'repairs blocks'] as const
const damaged = ['blockBatch', 'blockHead', 'header', 'validatorSet', 'setLink'] as const
const catchUpMs = 180_000
const gossipEveryMs = 100

export class Victim {
  readonly #attack: Attack
  readonly #node: SimulatedNode
  readonly #honest: { readonly peers: readonly PeerId[]; readonly node: SimulatedNode }
  #check: TrustCheck
  #adversary: Adversary
  #reachesHonest = false
  #hasFlippedBits = false
  #hasFailed = false
  #situation = ''

  constructor(attack: Attack) {
    const { stage, real, forged, servers, trace } = attack
    const { random, common } = stage
    this.#attack = attack
    // A validator that is a quorum by itself would fork the chain when it starts from an old database.
    const validators = membersOf(real.tip.set)
    const isSmall = (own: number) =>
      real.snapshots.every(({ set }) => !holdsQuorum((each) => each === own, set, common))
    const number = random.pick([outsider - 1, ...[...validators, 0, 1].filter(isSmall)])
    const node = stage.node(number, {
      peers: () =>
        [...this.#adversary.peers, ...(this.#reachesHonest ? this.#honest.peers : [])].map((peerId) => ({
          peerId,
          validator: null,
        })),
      carry: (request) => this.#carry(request),
      onStarted: () => this.#check.onStarted(),
      onFinal: ({ height, final }) => this.#check.onTip('finalizes', height, final.block.id),
      // A real node would rebuild its database if it started with a block that no peer has repaired.
      onFatal: (error) =>
        (this.#hasFlippedBits && isDamage(error)) || this.#unlessFooled(`stops: ${String(error)}`),
      onBlamed: (peer, reason) =>
        this.#honest.peers.includes(peer) && this.#unlessFooled(`blames an honest peer: ${reason}`),
      onLog: (level, text, fields) => trace(`victim ${level}: ${text} ${JSON.stringify(fields)}`),
    })
    const sign = async (kind: string, id: Uint8Array) => {
      if (kind === 'block')
        this.#check.onBlock('attests', node.store?.heightOfBlock(toHex(id) as BlockId) ?? 0, toHex(id))
      return new Uint8Array(65)
    }
    const address = new Uint8Array(20).fill(1)
    node.attestingKey = { address, card: node.signAnything('ethereum-address', address), sign }
    node.history.keepsEras = random.chance(0.7)
    node.clockOffsetMs = (servers.archive.replica?.head.state.time ?? 0) - common.genesis.time
    const forks = forged.map(({ forkHeight }) => forkHeight)
    const { image, height } = drawSnapshot(real, random, forks)
    node.disk.restore(image)
    this.#node = node
    this.#check = this.#checkFrom(height)
    this.#adversary = new Adversary(attack, () => this.#height + 1)
    this.#honest = {
      peers: validators.filter((each) => each !== number).map(peerIdOfNode),
      node: node.history.keepsEras && random.chance(0.5) ? servers.pruned : servers.archive,
    }
  }

  /** @returns whether the node kept the rule. */
  async run(): Promise<boolean> {
    const { stage } = this.#attack
    const { random } = stage
    for (let round = 1; round <= rounds && !this.#hasFailed; round++) {
      const action = random.pick(actions)
      this.#operate(action)
      await stage.wait(1_000, () => this.#node.replica !== undefined)
      this.#hasFlippedBits ||= action === 'repairs blocks'
      const violate = (_: string, text: string) => this.#unlessFooled(`repairs a block wrongly: ${text}`)
      for (let flips = action === 'repairs blocks' ? 6 : 0; flips > 0; flips--)
        await this.#unlessDown(flipAndRead(this.#node, { random: stage.noise, violate }))
      await this.#gossip(random.pick([0, 1_000, 3_000]))
      await this.#unlessDown(this.#check.audit(Number.POSITIVE_INFINITY))
      if (round === rounds || action === 'repairs blocks' || random.chance(0.4)) await this.#meetHonest()
      this.#node.crash({ losesPower: random.chance(0.5) })
      this.#reachesHonest = false
      this.#adversary = new Adversary(this.#attack, () => this.#height + 1)
    }
    return !this.#hasFailed
  }

  #operate(action: (typeof actions)[number]): void {
    const { stage, real, trace } = this.#attack
    const { random } = stage
    const { history, disk, number } = this.#node
    const checkpoint = random.pick([real.tip, drawSnapshot(real, random), drawSnapshot(real, random)])
    const damage = { lost: random.pick([0.1, 0.5]), kinds: damaged.filter(() => random.chance(0.5)) }
    if (random.chance(this.#check.isFooled ? 0.9 : 0.3)) history.checkpoint = checkpoint
    if (action === 'starts anew') {
      history.reset()
      disk.restore(emptyImage)
      this.#check = this.#checkFrom(0)
    } else if (action === 'rebuilds' && !this.#check.isRebuilding) {
      this.#check.onDamaged(setAsideDamaged(this.#node, { ...damage, random: stage.noise }))
    }
    const own = `own block ${this.#check.own}${this.#check.isFooled ? ' and forged ones' : ''}`
    const anchor = `${own}, checkpoint ${history.checkpoint?.height ?? 'none'}`
    this.#situation = `${action}, ${history.keepsEras ? 'prunes' : 'keeps all blocks'}, ${anchor}, former quorums end at block ${real.safeFrom} of ${real.tip.height}`
    trace(`victim ${number}: ${this.#situation}`)
    this.#node.start()
  }

  /** A protected node must catch up, or stop if it was fooled before. */
  async #meetHonest(): Promise<void> {
    const { stage, real } = this.#attack
    const node = this.#node
    this.#reachesHonest = true
    const isOver = () =>
      this.#hasFailed || !node.isUp || node.replica?.head.state.blockId === real.tip.blockId
    await this.#gossip(3_000, isOver)
    const firstHeight = this.#honest.node.store?.firstHeight ?? 1
    const { isProtected, isFooled, isRebuilding, needsNextBlock } = this.#check
    // No honest peer can replace the forged headers that a damaged database has lost.
    if (!isProtected || (isFooled && isRebuilding)) return
    if (needsNextBlock && firstHeight > this.#height + 1) return
    await this.#gossip(catchUpMs, isOver)
    if (!isOver()) this.#violate(`stays at block ${this.#height} beside an honest peer`)
    await this.#gossip(stage.noise.pick([0, 1_000]))
    await this.#unlessDown(this.#check.audit(firstHeight))
  }

  async #gossip(forMs: number, isOver = () => false): Promise<void> {
    const { stage } = this.#attack
    for (let leftMs = forMs; leftMs > 0 && !isOver(); leftMs -= gossipEveryMs) {
      const from = stage.noise.pick(this.#adversary.peers)
      for (const bytes of this.#adversary.gossip(from)) this.#node.receive(bytes, { from, isDirect: false })
      await stage.wait(gossipEveryMs)
    }
  }

  #carry({ peer, name, body, onPiece }: CarriedRequest): void {
    const { common, noise: random } = this.#attack.stage
    const isHonest = this.#honest.peers.includes(peer)
    common.scheduler.after(isHonest ? random.within(10, 40) : random.within(0, 10), async () => {
      const records = await (isHonest ? this.#honest.node : this.#adversary).answer(name, body, peer)
      if (records !== undefined) for (const piece of piecesOf(records)) onPiece(piece)
    })
  }

  /** Waits for a read, which may meet a damaged block, and never ends if the process stops. */
  async #unlessDown(read: Promise<void>): Promise<void> {
    const { replica } = this.#node
    let isDone = false
    void read
      .catch((error: unknown) => isDamage(error) || Promise.reject(error))
      .then(() => {
        isDone = true
      })
    await this.#attack.stage.wait(catchUpMs, () => isDone || this.#node.replica !== replica)
  }

  #checkFrom(own: Height): TrustCheck {
    const { real, stage } = this.#attack
    return new TrustCheck({
      node: this.#node,
      own,
      real,
      common: stage.common,
      violate: (text) => this.#violate(text),
    })
  }

  get #height(): Height {
    return this.#node.replica?.head.state.height ?? 0
  }

  #unlessFooled(text: string): void {
    if (this.#check.isSound) this.#violate(text)
  }

  #violate(text: string): void {
    this.#hasFailed = true
    this.#attack.violate('trust', `a node ${text} (${this.#situation})`)
  }
}
