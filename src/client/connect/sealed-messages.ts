// A sealed message can be final and still never count (protocol Z4), so a connection remembers those that it has sent, and
// checks their blocks at the end of a wait.
import { decodeEnvelope, decodeSealed, type SealedData } from '../../core/codec/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import { ClientError, withOutcome } from '../transport/errors.ts'
import { idOf } from '../json/outgoing.ts'
import type { OutgoingMessage } from '../json/replies.ts'
import type { MessagePosition, Sent } from './messages.ts'

type Terms = Pick<SealedData, 'setNumber' | 'opensAt'>

export interface BlockFacts {
  readonly time: number
  /** The number of the block's validator set. */
  readonly setNumber: number | undefined
}

/** Bounds the memory of a program that never waits. It is several times what the queue holds. */
const rememberedMax = 200_000

export class SealedMessages {
  /** Oldest first. */
  readonly #terms = new Map<MessageId, Terms>()
  readonly #node: string
  #lastBlock: BlockFacts & { readonly height: number } = { height: 0, time: 0, setNumber: undefined }

  /** @param node for errors. */
  constructor(node: string) {
    this.#node = node
  }

  /** Call it before a message is sent. It leaves an invalid one for the client to refuse. */
  note(message: OutgoingMessage): void {
    const { data } = message
    const sealed =
      data instanceof Uint8Array ? decodeSealed(decodeEnvelope(data)?.content ?? data) : undefined
    const id = sealed && idOf(message)
    if (sealed === undefined || id === undefined) return
    this.#terms.set(id, { setNumber: sealed.setNumber, opensAt: sealed.opensAt })
    if (this.#terms.size > rememberedMax) this.#terms.delete(this.#terms.keys().next().value as MessageId)
  }

  /** Checks the results of a call that are final and sealed.
   *  @throws ClientError with the `ids` of all results: `not-placed` at the first that does not count, or that of `blockAt`. */
  async requirePlaced(
    results: readonly (Sent | MessagePosition)[],
    blockAt: (height: number) => Promise<BlockFacts>,
  ): Promise<void> {
    if (this.#terms.size === 0) return
    const ids = results.map(({ id }) => id)
    for (const [index, result] of results.entries()) {
      const terms = this.#terms.get(result.id)
      if (terms === undefined || !('height' in result)) continue
      const { id, height } = result
      let block = this.#lastBlock
      if (block.height !== height) {
        const facts = await blockAt(height).catch((error) => Promise.reject(withOutcome(error, { ids })))
        block = { ...facts, height }
        this.#lastBlock = block
      }
      const cause = causeOf(terms, block)
      if (cause !== undefined)
        throw new ClientError(
          'not-placed',
          `sealed message ${id} is final in block ${height}, but ${cause}`,
          {
            node: this.#node,
            index,
            ids,
          },
        )
    }
  }
}

/** The verdicts `other-validators` and `late` of `placementOf`, which is too large for every client to load. */
function causeOf({ setNumber, opensAt }: Terms, block: BlockFacts): string | undefined {
  if (setNumber !== block.setNumber)
    return 'does not count, because it was sealed for another validator set: seal it again with the result of updateTrust'
  return block.time < opensAt
    ? undefined
    : 'after its deadline, so it does not count, and anybody can open it'
}
