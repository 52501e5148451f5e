// Runs several attempts at one download, each against another peer. They update the same state, so they take turns: an
// attempt runs alone until it next waits for its peer, and does not resume once it has been cancelled.
import type { Ask, Replied, ReplyOf, RequestOf } from '../../../core/codec/index.ts'
import { sizeOfBlock, type Transfer } from '../../../core/sync/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { RequestFailed } from '../../../util/errors.ts'
import { SerialQueue } from '../../../util/serial-queue.ts'

export type ChainRequest = 'sets' | 'headers' | 'ids' | 'blocks'

/** The transport of one attempt, which measures its peer. */
export interface Line {
  readonly ask: Ask<ChainRequest>
  /** Call when the last record has advanced the download. */
  onProgress(): void
}

export type Attempt<T> = (peer: PeerId, line: Line) => Promise<T | undefined>

const idBytes = 32
const sum = (sizes: readonly number[]) => sizes.reduce((total, size) => total + size, 0)

const sizeOf: { readonly [Name in ChainRequest]: (reply: ReplyOf<Name>) => number } = {
  sets: ({ links }) =>
    sum(links.map((link) => link.header.length + link.finalization.length + link.set.length)),
  headers: (headers) => sum(headers.map(({ length }) => length)),
  ids: ({ header, batchIds, messageIds }) => header.length + idBytes * (batchIds.length + messageIds.length),
  blocks: sizeOfBlock,
}

export class Attempts {
  /** Number of records that have advanced the download. */
  progress = 0
  readonly #transport: { readonly ask: Ask<ChainRequest> }
  readonly #turns = new SerialQueue()

  constructor(transport: { readonly ask: Ask<ChainRequest> }) {
    this.#transport = transport
  }

  /** Resolves when the attempts that are not waiting for their peer have had their turn. */
  get settled(): Promise<unknown> {
    return this.#turns.settled
  }

  /** @throws RequestFailed if the transfer is cancelled; whatever `attempt` throws. */
  async run<T>(transfer: Transfer, attempt: Attempt<T>): Promise<T | undefined> {
    const turn = new Turn(this.#turns, transfer.signal)
    const ask = <Name extends ChainRequest>(peer: PeerId, name: Name, request: RequestOf<Name>) => {
      turn.requireWanted()
      const replied: unknown = this.#transport.ask(peer, name, request, transfer)
      const measure = (reply: ReplyOf<Name>) => transfer.onRecord(sizeOf[name](reply))
      return (
        name === 'ids' || name === 'blocks'
          ? turn.each(replied as AsyncIterable<ReplyOf<Name>>, measure)
          : turn.after(replied as Promise<ReplyOf<Name>>, measure)
      ) as Replied<Name>
    }
    const onProgress = () => {
      this.progress += 1
      transfer.onProgress()
    }
    try {
      await turn.take()
      return await attempt(transfer.peer, { ask, onProgress })
    } finally {
      turn.release()
    }
  }
}

/** One attempt's hold on the state of the download. */
class Turn {
  readonly #turns: SerialQueue
  readonly #signal: AbortSignal
  #release: (() => void) | undefined

  constructor(turns: SerialQueue, signal: AbortSignal) {
    this.#turns = turns
    this.#signal = signal
  }

  requireWanted(): void {
    if (this.#signal.aborted) throw new RequestFailed('the request was cancelled')
  }

  async take(): Promise<void> {
    this.#release ??= await new Promise<() => void>((onTurn) => {
      void this.#turns.run(() => new Promise<void>((release) => onTurn(release)))
    })
    this.requireWanted()
  }

  release(): void {
    this.#release?.()
    this.#release = undefined
  }

  /** Lets other attempts run until the reply has arrived. */
  async after<Reply>(replied: Promise<Reply>, onReply: (reply: Reply) => void): Promise<Reply> {
    this.release()
    try {
      const reply = await replied
      onReply(reply)
      return reply
    } finally {
      await this.take()
    }
  }

  /** Like `after`, for each record of a reply. */
  async *each<Reply>(replies: AsyncIterable<Reply>, onReply: (reply: Reply) => void): AsyncGenerator<Reply> {
    this.release()
    try {
      for await (const reply of replies) {
        onReply(reply)
        await this.take()
        yield reply
        this.release()
      }
    } finally {
      if (this.#release === undefined) await this.take()
    }
  }
}
