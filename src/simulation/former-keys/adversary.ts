// The peers of a long-range attacker: one for each former validator, and some outsiders. Each serves one of the histories,
// and splices the others into its responses and its gossip.
import {
  decodeSetsReply,
  encodeFrame,
  encodeSetsReply,
  type Frame,
  type RequestName,
} from '../../core/codec/index.ts'
import type { Height, PeerId } from '../../core/types/index.ts'
import { Behaviours } from '../behaviours.ts'
import { forgedFinals } from '../byzantine/forged-final.ts'
import { peerIdOfNode } from '../genesis.ts'
import type { Random } from '../world/random.ts'
import type { History, RealHistory } from './histories.ts'
import { outsider, type Stage } from './stage.ts'

export class Adversary {
  readonly peers: readonly PeerId[]
  readonly #random: Random
  readonly #histories: readonly History[]
  readonly #main: ReadonlyMap<PeerId, History>
  readonly #spliceRate: number
  readonly #gossips: boolean
  /** A kind of request that it never answers. */
  readonly #ignored: string
  readonly #nextHeight: () => Height

  /** @param nextHeight the height of the block that the victim needs. */
  constructor(
    { stage, real, forged }: { stage: Stage; real: RealHistory; forged: readonly History[] },
    nextHeight: () => Height,
  ) {
    const { common, random, noise } = stage
    this.#nextHeight = nextHeight
    const former = [...real.tip.set.validators.keys()].filter(real.isFormer)
    this.peers = random.shuffle([...former, ...[1, 2, 3].map((each) => outsider + each)]).map(peerIdOfNode)
    this.#random = noise
    this.#gossips = random.chance(0.5)
    const main = random.pick(forged)
    this.#histories = [real, ...forged]
    const unity = random.pick([0, 0.9])
    this.#main = new Map(this.peers.map((peer) => [peer, random.chance(unity) ? main : random.pick(forged)]))
    this.#spliceRate = random.pick([0, 0, 0.2, 0.5])
    this.#ignored = random.chance(0.3) ? random.pick(['sets', 'headers', 'ids', 'blocks']) : ''
    const overstated = random.pick([0, 0, 0, 3, 50, 500])
    for (const history of this.#histories) {
      const sign = history.node.signAnything.bind(history.node)
      const tools = { genesis: common.genesis, random: noise, self: 0, sign }
      history.node.behaviours = new Behaviours([
        {
          answerStatus: (status) => ({ ...status, finalHeight: status.finalHeight + overstated }),
          answerView: () =>
            framesOf(history, nextHeight()).flatMap((frame) =>
              frame.kind === 'batch' ? [] : encodeFrame(frame),
            ),
          answerBlocks: (blocks) =>
            noise.chance(this.#spliceRate / 2) ? forgedFinals(tools, blocks) : blocks,
        },
      ])
    }
  }

  async answer(
    name: RequestName,
    body: Uint8Array,
    peer: PeerId,
  ): Promise<readonly Uint8Array[] | undefined> {
    if (name === this.#ignored) return undefined
    const first = await this.#historyOf(peer).node.answer(name, body, peer)
    if (first === undefined || !this.#random.chance(this.#spliceRate)) return first
    const second = (await this.#other.node.answer(name, body, peer)) ?? []
    const [a, b] = [first, second].map(([bytes]) =>
      name === 'sets' && bytes ? decodeSetsReply(bytes) : undefined,
    )
    if (!a?.ok || !b?.ok) return this.#splice(first, second)
    return [encodeSetsReply({ ...a.value, links: this.#splice(a.value.links, b.value.links) })]
  }

  /** The frames that would finalize the victim's next block. */
  gossip(peer: PeerId): Uint8Array[] {
    if (!this.#gossips) return []
    return framesOf(this.#historyOf(peer), this.#nextHeight()).flatMap((frame) =>
      frame.kind === 'block' ? [] : encodeFrame(frame),
    )
  }

  #historyOf(peer: PeerId): History {
    const main = this.#random.chance(this.#spliceRate) ? undefined : this.#main.get(peer)
    return main ?? this.#other
  }

  /** The real history or, just as often, any. */
  get #other(): History {
    return this.#random.pick(this.#histories.slice(0, this.#random.pick([1, Infinity])))
  }

  #splice<T>(first: readonly T[], second: readonly T[]): T[] {
    const at = this.#random.between(0, first.length)
    return [...first.slice(0, at), ...(this.#random.chance(0.7) ? second.slice(at) : [])]
  }
}

function framesOf({ blocks }: History, height: Height): Frame[] {
  const final = blocks.get(height)
  if (final === undefined) return []
  const { block, batches, finalization } = final
  const { view, leader } = block.header
  const proposal = {
    height,
    view,
    leader,
    blockId: block.id,
    signature: block.signature,
    block,
    justification: [],
  }
  return [
    ...batches.map((batch) => ({ kind: 'batch', batch }) as const),
    { kind: 'proposal', proposal },
    { kind: 'certificate', certificate: finalization },
    { kind: 'block', block },
  ]
}
