// Composes a node's Byzantine behaviors into a pipeline, in which each transforms the previous one's output. A node
// with none is honest.
import type { Answers, Frame, PeerStatus, RequestName } from '../core/codec/index.ts'
import type { ChainReplica } from '../node/replica/index.ts'
import type { Behaviour } from './behaviour.ts'
import type { ReplyPace } from './world/reply-pieces.ts'
import { listOf } from './world/wire.ts'

export class Behaviours {
  readonly #all: readonly Behaviour[]

  constructor(all: readonly Behaviour[] = []) {
    this.#all = all
  }

  get isEmpty(): boolean {
    return this.#all.length === 0
  }

  /** Whether the node stops when another process signs with its key. A malicious validator would not. */
  get detectsDoppelganger(): boolean {
    return this.#all.every((behaviour) => behaviour.detectsDoppelganger === true)
  }

  /** The frames that one recipient gets instead of the replica's frame. */
  framesFor(to: number, frame: Frame): readonly Frame[] {
    let frames: readonly Frame[] = [frame]
    for (const behaviour of this.#all)
      frames = frames.flatMap((each) => behaviour.onSend?.(each, to) ?? [each])
    return frames
  }

  /** Whether the node's own replica sees a verified frame. */
  accepts(frame: Frame, from: number): boolean {
    return this.#all.every((behaviour) => behaviour.onReceive?.(frame, from) ?? true)
  }

  /** Whether a request of the node's own replica is sent. */
  asks(name: RequestName): boolean {
    return this.#all.every((behaviour) => behaviour.asks?.(name) !== false)
  }

  /** Whether the node forwards a message of gossip to a peer. */
  forwards(kind: string, to: number): boolean {
    return this.#all.every((behaviour) => behaviour.forwards?.(kind, to) !== false)
  }

  /** The status that the node claims, in replies and in heartbeats. */
  statusOf(status: PeerStatus): PeerStatus {
    return this.#transform(status, (behaviour, reply) => behaviour.answerStatus?.(reply) ?? reply)
  }

  /** The replica's request handlers, with all behaviors applied. */
  answersOf(answers: ChainReplica['answers']): Answers {
    return {
      ...answers,
      status: () => this.statusOf(answers.status()),
      view: (request, from) =>
        this.#transform<readonly Uint8Array[]>(answers.view(request, from), (behaviour, frames) =>
          behaviour.answerView === undefined ? frames : behaviour.answerView(frames),
        ),
      batches: async (request) =>
        this.#transform<readonly Uint8Array[]>(await answers.batches(request), (behaviour, frames) =>
          behaviour.answerBatches === undefined ? frames : behaviour.answerBatches(frames),
        ),
      sets: async (after) => {
        const reply = await answers.sets(after)
        const links = this.#transform(reply.links, (behaviour, sent) => behaviour.answerLinks?.(sent) ?? sent)
        return { ...reply, links }
      },
      blocks: async (request) => {
        const blocks = await listOf(answers.blocks(request))
        return this.#transform<readonly Uint8Array[]>(blocks, (behaviour, sent) =>
          behaviour.answerBlocks === undefined ? sent : behaviour.answerBlocks(sent),
        )
      },
    }
  }

  /** The pace of a response, as chosen by the first behavior that sets one. */
  paceOf(name: RequestName, to: number): ReplyPace | undefined {
    return this.#all.flatMap((behaviour) => behaviour.paceReply?.(name, to) ?? [])[0]
  }

  /** Call every 100 ms while the node is up. */
  onTick(): void {
    for (const behaviour of this.#all) behaviour.onTick?.()
  }

  /** @throws Error if a behavior drops the value, in which case the requester gets no response. */
  #transform<T>(value: T, by: (behaviour: Behaviour, value: T) => T | undefined): T {
    let result = value
    for (const behaviour of this.#all) {
      const next = by(behaviour, result)
      if (next === undefined) throw new Error('the response is withheld')
      result = next
    }
    return result
  }
}
