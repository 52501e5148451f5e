// The events of a closed network's life. Each ends when every node has the chain and all acknowledged messages are final.
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import { Resuming } from '../../../src/simulation/operators/resuming.ts'
import { SetChanges } from '../../../src/simulation/set-changes.ts'
import { type DiskImage, emptyImage } from '../../../src/simulation/world/disk.ts'
import { Random } from '../../../src/simulation/world/random.ts'
import type { Checkpoint } from '../../../src/core/types/index.ts'
import { follower, founders, type Shape, sentry, World } from './world.ts'

export interface Backup {
  readonly image: DiskImage
  readonly checkpoint?: Checkpoint | undefined
}

export interface Change {
  readonly adds?: boolean
  readonly removes?: number | undefined
  /** Every node denies the outgoing validator first. */
  readonly expels?: boolean
  /** Every node goes down while the change is under way: at random, or when one node has the block with the request. */
  readonly halts?: 'at-random' | 'at-request' | false
}

export const keysOnly: Backup = { image: emptyImage }
const afterGraceMs = 11 * 60_000

export class Story {
  readonly world: World
  readonly random: Random
  readonly former: number[] = []
  /** Each node's backups, the oldest first. */
  readonly backups: Backup[][]
  #joined = founders.length

  constructor(seed: number, shape: Shape, print?: (line: string) => void) {
    this.world = new World(seed, shape, print)
    this.random = Random.stream(seed, 'story')
    this.backups = this.world.nodes.map(() => [keysOnly])
  }

  get canAdd(): boolean {
    return this.#joined < sentry
  }

  async launch(): Promise<void> {
    const { world } = this
    for (const each of [...founders, follower, ...(world.shape.hasSentry ? [sentry] : [])])
      world.node(each).start()
    await world.settle()
  }

  anyBackupOf(number: number): Backup {
    return this.random.pick(this.backups[number] ?? [])
  }

  backUp(): void {
    for (const node of this.world.running) {
      const checkpoint = checkpointOf(node)
      const image = node.disk.image()
      this.backups[node.number]?.push({ image }, { image, checkpoint }, { ...keysOnly, checkpoint })
    }
  }

  /** Adding and removing together is a rotation of keys, which keeps the address. */
  async change({ adds, removes, expels, halts }: Change): Promise<void> {
    const { world } = this
    world.trace(`EVENT change ${JSON.stringify({ adds, removes, expels, halts })}`)
    if (removes !== undefined && expels) await this.#expel(removes)
    const members = world.members.filter((each) => each !== removes)
    if (adds) members.push(await this.#join())
    const nodes = world.nodes.slice(0, this.#joined)
    const changes = new SetChanges({
      ...{ nodes, common: world.common, trace: world.trace, isGone: () => false },
      plans: [{ atMs: 0, powers: nodes.map(({ number }) => Number(members.includes(number))) }],
      isLeftBroken: ({ number }) => world.intruders.has(number),
    })
    changes.start()
    if (halts === 'at-random') await this.#startEach(await this.#stopAll(removes))
    if (halts === 'at-request') await this.#haltAtRequest()
    await world.until('the change is in effect', () => changes.isDone)
    world.members = members
    world.isCut = () => false
    world.allowed = []
    if (removes === undefined) return world.settle()
    if (adds && world.hosts.includes(removes)) world.hosts[world.hosts.indexOf(removes)] = this.#joined - 1
    // A friendly leaver hands over its messages, unless its ten minutes have passed in the halt.
    await world.settle(world.running.filter(({ number }) => !halts || number !== removes))
    world.node(removes).crash({ losesPower: false })
    this.former.push(removes)
    await this.intrude([removes])
  }

  /** The grace period passes, and these former validators try to get back in, each from an old backup. */
  async intrude(numbers: readonly number[]): Promise<void> {
    const { world } = this
    for (const each of world.intruders) world.node(each).crash({ losesPower: false })
    world.skip(afterGraceMs)
    // What was sent within the grace period may still be under way.
    await world.run(200)
    // A restored node has no denylist either.
    world.denied.clear()
    for (const each of numbers) this.#startIntruder(each)
  }

  /** The nodes meet only each other and the intruders at first. */
  async restore(backups: ReadonlyMap<number, Backup>): Promise<void> {
    const { world, random } = this
    const nodes = [...backups.keys()].map((each) => world.node(each))
    for (const [number, backup] of backups) {
      const node = world.node(number)
      world.trace(
        `EVENT restore ${number}: ${backup.image.values.size} values, checkpoint ${backup.checkpoint?.height}`,
      )
      wipe(node, backup)
      void node.resume({ isDecided: false }).then(() => node.start())
    }
    world.isCut = (a, b) => backups.has(a) !== backups.has(b)
    await world.run(500)
    for (const node of nodes) world.send(node)
    await world.run(random.pick([0, 3_000, 6_000]))
    world.isCut = () => false
    this.#allowIfStranded([...backups.keys()])
    await world.catchUp(nodes)
    await this.#resumeSigning()
    world.allowed = []
    await world.settle()
  }

  /** A validator is offline during an event, and then meets only the intruders at first. */
  async sleepThrough(number: number, event: () => Promise<void>): Promise<void> {
    const { world } = this
    world.trace(`EVENT ${number} is offline`)
    world.node(number).crash({ losesPower: true })
    await event()
    world.isCut = (a, b) => a === number || b === number
    world.node(number).start()
    await world.run(4_000)
    world.isCut = () => false
    await world.settle()
  }

  /** Every node restarts, long after the last block. Only a bare quorum returns at first, perhaps joined in a line. */
  async halt({ isLine }: { readonly isLine: boolean }): Promise<void> {
    const { world, random } = this
    const stopped = await this.#stopAll()
    const absent = world.node(random.pick(world.members))
    const back = stopped.filter((node) => node !== absent)
    world.trace(`EVENT halt without ${absent.number}`)
    if (isLine) this.#joinInLine(back.map(({ number }) => number))
    await this.#startEach(back)
    await world.settle()
    world.isCut = () => false
    absent.start()
    await world.settle()
  }

  async #join(): Promise<number> {
    const { world } = this
    const node = world.node(this.#joined++)
    await world.until('a host is up', () => world.node(world.host).isUp)
    world.allowed.push([world.host, node.number])
    node.start()
    await world.catchUp([node])
    return node.number
  }

  async #expel(number: number): Promise<void> {
    const { world } = this
    await this.intrude([])
    world.denied.add(number)
    world.members = world.members.filter((each) => each !== number)
    await world.run(1_000)
    this.#startIntruder(number)
  }

  #startIntruder(number: number): void {
    const node = this.world.node(number)
    this.world.intruders.add(number)
    wipe(node, { image: this.anyBackupOf(number).image })
    node.history.keepsEras = false
    node.start()
  }

  /** One by one and under load, so that they stop at different heights. */
  async #stopAll(outgoing?: number): Promise<SimulatedNode[]> {
    const { world, random } = this
    const nodes = random.shuffle(world.running)
    for (const node of nodes) {
      if (node.number !== outgoing) world.send(node)
      await world.run(random.between(0, 300))
      node.crash({ losesPower: true })
    }
    world.skip(afterGraceMs)
    return random.shuffle(nodes)
  }

  /** The nodes return in a line, in which an incoming validator reaches only its host. */
  async #haltAtRequest(): Promise<void> {
    const { world, random } = this
    const hasRequest = ({ replica }: SimulatedNode) =>
      replica?.head.state.nextSet.number !== replica?.head.state.set.number
    await world.run(100_000, () => world.running.some(hasRequest))
    const nodes = random.shuffle(world.running)
    const hosting = world.allowed.flat()
    for (const node of nodes) node.crash({ losesPower: false })
    await world.run(200)
    world.skip(afterGraceMs)
    this.#joinInLine([
      ...nodes.map(({ number }) => number).filter((each) => !hosting.includes(each)),
      ...hosting,
    ])
    await this.#startEach(nodes)
  }

  #joinInLine(numbers: readonly number[]): void {
    const { world } = this
    const line = numbers.filter((each) => each !== follower && !world.isHidden(each))
    world.trace(`EVENT the line ${line}`)
    world.isCut = (a, b) => Math.max(a, b) !== follower && Math.abs(line.indexOf(a) - line.indexOf(b)) > 1
  }

  async #startEach(nodes: readonly SimulatedNode[]): Promise<void> {
    for (const node of nodes) {
      node.start()
      await this.world.run(this.random.between(0, 1_000))
    }
  }

  /** Operators follow the advice of `diseq status` only if no bootstrap address leads to a node that has the chain. */
  #allowIfStranded(restored: readonly number[]): void {
    const { world } = this
    const able = world.members.filter((each) => !restored.includes(each) && !world.isHidden(each))
    if (!world.hosts.some((each) => able.includes(each)))
      world.allowed = restored.map((each) => [each, Math.min(...able)])
  }

  async #resumeSigning(): Promise<void> {
    const { world } = this
    const nodes = world.running.filter(({ number }) => world.members.includes(number))
    const operators = new Resuming({
      scenario: { faults: [], operators: { mayDecide: true } },
      nodes: () => nodes,
      sendLast: async (node) => world.send(node),
      violate: (_, text) => world.violate(text),
      trace: world.trace,
    })
    const isDone = () => {
      void operators.onTick()
      return operators.awaited === undefined
    }
    await world.until('all validators sign', isDone, 600_000)
  }
}

export function checkpointOf({ replica }: SimulatedNode): Checkpoint | undefined {
  if (replica === undefined || replica.sets.newestFrom > replica.head.state.height + 1) return undefined
  const { height, blockId, set } = replica.head.state
  return { height, blockId, set, from: replica.sets.newestFrom }
}

function wipe(node: SimulatedNode, { image, checkpoint }: Backup): void {
  node.crash({ losesPower: false })
  node.history.reset()
  node.history.checkpoint = checkpoint
  node.disk.restore(image)
  node.record.restore(undefined)
}
