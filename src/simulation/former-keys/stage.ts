// The setting of a long-range attack: a clock of its own, and nodes that have no peers unless they are given some.
import { peerIdOfNode } from '../genesis.ts'
import { SimulatedNode } from '../node.ts'
import type { Common } from '../process.ts'
import { identityOf } from '../schemes.ts'
import type { DiskImage } from '../world/disk.ts'
import { Random } from '../world/random.ts'
import { Scheduler } from '../world/scheduler.ts'

/** An identity that is in no validator set. */
export const outsider = 200
const pollMs = 20
const ignore = () => undefined

export class Stage {
  readonly common: Common
  /** Draws the histories and what operators do. */
  readonly random: Random
  /** Draws what depends on the order of events, so that a change to the node leaves the rest of a seed as it is. */
  readonly noise: Random

  constructor(common: Omit<Common, 'delegations' | 'hasImmediateTries' | 'scheduler'>, seed: number) {
    const settings = { ...common.settings, emptyBlockIntervalMs: 0, statusIntervalMs: 500 }
    this.common = {
      ...common,
      settings,
      delegations: [],
      hasImmediateTries: true,
      scheduler: new Scheduler(),
    }
    this.random = Random.stream(seed, 'former keys')
    this.noise = Random.stream(seed, 'former keys, noise')
  }

  /** Advances virtual time until the script has ended. */
  async play<T>(script: () => Promise<T>): Promise<T> {
    let isDone = false
    const playing = script().finally(() => {
      isDone = true
    })
    await Promise.all([playing, this.common.scheduler.runUntil(Number.MAX_SAFE_INTEGER, () => isDone)])
    return playing
  }

  /** Waits for `ms`, or until a condition holds. */
  async wait(ms: number, isOver = () => false): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && !isOver(); leftMs -= pollMs)
      await new Promise<void>((resolve) => this.common.scheduler.after(pollMs, resolve))
  }

  /** A node that is down. */
  node(
    number: number,
    events: Partial<ConstructorParameters<typeof SimulatedNode>[0]['events']> = {},
  ): SimulatedNode {
    const { common, noise: random } = this
    return new SimulatedNode({
      ...{ number, validator: number, peerId: peerIdOfNode(number), identity: identityOf(number) },
      ...{ common, random, pageRandom: random, trieRandom: random },
      events: {
        ...{ onBroadcast: ignore, carry: ignore, onSeen: ignore, onBlamed: ignore, onFinal: ignore },
        ...{ onStarted: ignore, onJoined: ignore, onDiscarded: ignore, onLog: ignore, onCrashed: ignore },
        onStep: ignore,
        peers: () => [],
        reportedHeight: () => Number.POSITIVE_INFINITY,
        onFatal: (error) => void Promise.reject(error),
        ...events,
      },
    })
  }

  /** Starts a node that only answers requests, from this database. */
  async serve(image: DiskImage, { prunes = false } = {}): Promise<SimulatedNode> {
    const node = this.node(outsider)
    node.disk.restore(image)
    node.history.keepsEras = prunes
    node.start()
    await this.wait(10_000, () => node.replica !== undefined)
    return node
  }
}
