// Fetches what `ChainTrust` needs to know about the heights up to its anchor: headers by their ids, and validator sets
// by their hashes.
import { decodeHeader, maxRequestedHeaders } from '../../../core/codec/index.ts'
import type { BlockId, Height, PeerId, ValidatorSet } from '../../../core/types/index.ts'
import { mark } from '../../../util/marks.ts'
import { SerialQueue } from '../../../util/serial-queue.ts'
import { unlessInvalid } from '../peers/asking.ts'
import type { Transport } from '../ports.ts'
import type { ChainTrust } from '../trust/chain-trust.ts'
import type { Judged } from '../trust/facts.ts'
import type { PeerSource } from './peer-source.ts'

type Asking = Pick<Transport<'headers' | 'blocks' | 'sets'>, 'ask'>

export interface AnchorFetcherOptions {
  readonly trust: ChainTrust
  readonly transport: Asking
  readonly source: Pick<PeerSource, 'ask'>
}

export class AnchorFetcher {
  readonly #options: AnchorFetcherOptions
  readonly #walks = new SerialQueue()

  constructor(options: AnchorFetcherOptions) {
    this.#options = options
  }

  get height(): Height {
    return this.#options.trust.anchor.height
  }

  /** Whether the node's own blocks and its checkpoint are known to be of one chain. */
  get isTied(): boolean {
    return this.#options.trust.isTied
  }

  /** The lowest height to which the hash links have been followed. */
  get reachedHeight(): Height {
    return this.#options.trust.lowest.height
  }

  /** Whether this block may be appended, as far as the anchor determines. @throws as `idAt` */
  async admits(height: Height, id: BlockId): Promise<boolean> {
    const { anchor } = this.#options.trust
    if (anchor.source === 'checkpoint' && id === anchor.blockId)
      mark('a node reached the block of its checkpoint')
    return height > anchor.height || (await this.idAt(height)) === id
  }

  /** The id of the anchor's ancestor at a height up to the anchor's. Cheapest for ascending heights.
   *  @throws SourceEnded; OtherHistory */
  idAt(height: Height): Promise<BlockId> {
    const { trust, source } = this.#options
    return this.#walks.run(async () => {
      for (let found = trust.idAt(height); ; found = trust.idAt(height)) {
        if (typeof found === 'string') return found
        const { from, count } = found
        await source.ask(`the headers from block ${from} down`, async (peer, line) => {
          // Another peer may have sent some of them, or do so meanwhile.
          const top = trust.lowest.height
          const headers = await headersFrom(line, peer, { from: top, wanted: count - (from - top) })
          for (const bytes of headers?.slice(top - trust.lowest.height) ?? [])
            await this.#require(line, peer, trust.descend(bytes, height))
          return headers
        })
      }
    })
  }

  /** Asks one peer for the set after a block, which is the anchor or the last result of `idAt`.
   *  @throws WrongAnswer; RequestFailed */
  async setAfter(
    peer: PeerId,
    height: Height,
    transport: Asking = this.#options.transport,
  ): Promise<ValidatorSet | undefined> {
    const { trust } = this.#options
    const next = height + 1
    if (trust.setHashAt(next) === undefined) {
      const [header] = (await headersFrom(transport, peer, { from: height, wanted: 1 })) ?? []
      if (header === undefined) return undefined
      unlessInvalid(trust.addHeader(height, header))
    }
    // The set is in the last link up to that block. One reply usually has all links; bisection bounds the requests.
    for (let [low, high, after] = [0, height, 0]; low < high && trust.setAt(next) === undefined;) {
      const { links } = await transport.ask(peer, 'sets', after)
      for (const link of links) trust.offerSet(next, link.set)
      const first = links[0] && decodeHeader(links[0].header)
      if (first?.ok === true && first.value.height <= height) low = after + 1
      else high = after
      after = Math.floor((low + high) / 2)
    }
    return trust.setAt(next)
  }

  /** Anyone can offer another block at the checkpoint's height. If the checkpoint's own validators finalized it, the
   *  checkpoint is wrong, and waiting for other peers would not help. @throws WrongAnswer; OtherHistory */
  async #require(transport: Asking, peer: PeerId, judged: Judged<unknown>): Promise<void> {
    const { trust } = this.#options
    const { height, source } = trust.lowest
    if (judged.kind === 'invalid' && source === 'checkpoint')
      for await (const final of transport.ask(peer, 'blocks', { from: height, count: 1 }))
        if (final.block.header.height === height) trust.addFinal(final)
    unlessInvalid(judged)
  }
}

/** As many headers as one request allows, in descending order; undefined if the peer lacks any of them. */
async function headersFrom(
  transport: Asking,
  peer: PeerId,
  { from, wanted }: { readonly from: Height; readonly wanted: number },
): Promise<Uint8Array[] | undefined> {
  const count = Math.min(wanted, maxRequestedHeaders)
  const headers = [...(await transport.ask(peer, 'headers', { from, count }))]
  return headers.length === count ? headers : undefined
}
