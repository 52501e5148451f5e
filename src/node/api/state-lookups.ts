// Joins lookups of message states. The requests of one disk write are acknowledged together, and those that then wait for
// finality, or have duplicates, would each read the index for a message or two.
import type { MessageId } from '../../core/types/index.ts'
import type { MessageState, SubmissionPort } from './ports.ts'

/** A lookup takes no further requests once it would exceed this many ids. */
const idsMax = 500

interface Lookup {
  readonly ids: MessageId[]
  readonly states: Promise<readonly MessageState[]>
}

export class StateLookups {
  readonly #ports: Pick<SubmissionPort, 'messageStates'>
  /** It starts after the microtasks that were queued before it. */
  #open: Lookup | undefined

  constructor(ports: Pick<SubmissionPort, 'messageStates'>) {
    this.#ports = ports
  }

  /** Like `messageStates`. The states are read after the call, never before it. */
  async statesOf(ids: readonly MessageId[]): Promise<readonly MessageState[]> {
    if (this.#open === undefined || this.#open.ids.length + ids.length > idsMax)
      this.#open = this.#newLookup()
    const { ids: all, states } = this.#open
    const start = all.length
    for (const id of ids) all.push(id)
    return (await states).slice(start, start + ids.length)
  }

  #newLookup(): Lookup {
    const ids: MessageId[] = []
    const states = Promise.resolve().then(() => {
      if (this.#open?.ids === ids) this.#open = undefined
      return this.#ports.messageStates(ids)
    })
    return { ids, states }
  }
}
