// The state sync download: joins a chain at its newest era (epoch), without the history before it (protocol §3.9). It
// fetches three things from peers:
// - the validator set changes, each proven by the previous set;
// - the last block before the era, finalized by the validators of its height;
// - the hash-linked headers below that block, each with the batch and message ids that the header commits to.
// All of this goes into an empty database. Block sync then executes the era from its first block.
import { convictedBy } from '../../chain/index.ts'
import {
  decodeHeader,
  type FinalBlock,
  type HeaderWithIds,
  maxRequestedIds,
  rulesOfSet,
  setOfGenesis,
} from '../../codec/index.ts'
import { merkleRootOfIds, sha256, sha256Hex } from '../../crypto/native/index.ts'
import { assert } from '../../util/assert.ts'
import { mark } from '../../util/marks.ts'
import { batchesHash, eraStart, isInItsTime, keptFrom, nextSet } from '../../sequencing/index.ts'
import { EraBase, type KeyValueStore, messagesOf, type ProvenSet, skippedOf } from '../../storage/index.ts'
import type {
  BlockId,
  Checkpoint,
  Genesis,
  Header,
  Height,
  Message,
  ValidatorSet,
} from '../../types/index.ts'
import { requireTrusted } from '../blocks/trusted-block.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'
import { requireWhole, WrongAnswer } from '../peers/asking.ts'
import { EraSource, SourceEnded } from './era-source.ts'
import { readLink } from '../peers/set-links.ts'

export interface EraJoinOptions {
  readonly genesis: Genesis
  readonly checkpoint?: Checkpoint | undefined
  readonly transport: Pick<Transport<'sets' | 'ids' | 'blocks'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
  /** The highest height known to be final. */
  readonly bestHeight: () => Height
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
  /** Passed to `EraSource`. */
  readonly roundsMax?: number
  /** Passed to `ChainStore.open`. */
  readonly partMessages?: number
}

interface KnownSet extends Omit<ProvenSet, 'link'> {
  readonly link?: ProvenSet['link']
}

export class EraJoin {
  readonly #options: EraJoinOptions
  readonly #source: EraSource
  /** Sorted by height, starting at genesis. */
  #sets: [KnownSet, ...KnownSet[]]

  constructor(options: EraJoinOptions) {
    this.#options = options
    this.#source = new EraSource(options)
    this.#sets = [{ from: 1, set: setOfGenesis(options.genesis) }]
  }

  stop(): void {
    this.#source.stop()
  }

  /** Fills an empty store.
   *  @returns height of the last block before the era.
   *  @throws SourceEnded if stopped, or if no peer has the blocks any more; OtherHistory; StorageError. */
  async run(store: KeyValueStore): Promise<Height> {
    const { genesis, bestHeight, log, partMessages } = this.#options
    // Read the height before fetching the validator sets, so that the peers' replies cover every set change up to it.
    const best = bestHeight()
    await this.#learnSets()
    const start = eraStart(this.#newest.set, best + 1)
    if (start === undefined) throw new SourceEnded('the chain has no era yet')
    const base = await this.#baseBlock(start - 1)
    const kept = keptFrom(this.#newest.set, start)
    log.info(
      { height: start - 1, ids: kept.ids },
      'state sync: joining at the latest era; fetching earlier message ids to prevent duplicates',
    )
    const target = await EraBase.begin(store, {
      genesis,
      ...(partMessages === undefined ? {} : { partMessages }),
    })
    await this.#learnIds(target, { from: base.block.header, id: base.block.id, to: kept.ids })
    await this.#learnBlocks(target, { from: kept.whole, to: start - 1 })
    await target.complete({
      base: { height: start - 1, blockId: base.block.id },
      firstIds: kept.ids,
      firstWhole: kept.whole,
      ...this.#setsAfter(base, target.idsOf(start - 1)),
    })
    mark('a node joined at an era')
    return start - 1
  }

  /** The newest proven validator set. */
  get newestSet(): ValidatorSet {
    return this.#newest.set
  }

  get #newest(): KnownSet {
    return this.#sets.at(-1) ?? this.#sets[0]
  }

  #setAt(height: Height): ValidatorSet {
    return (this.#sets.findLast(({ from }) => from <= height) ?? this.#sets[0]).set
  }

  #rulesAt(height: Height) {
    return rulesOfSet(this.#setAt(height), this.#options.genesis.faultModel)
  }

  #isDueAt(height: Height): (message: Message) => boolean {
    const set = this.#setAt(height)
    return (message) => isInItsTime(set, message, height)
  }

  /** Fetches all validator set changes since genesis. Asks every peer, because a lagging one knows only the earlier
   *  changes and a Byzantine one may withhold some. */
  async #learnSets(): Promise<void> {
    const { transport, genesis, checkpoint } = this.#options
    await this.#source.askAll('links to the validator sets', async (peer) => {
      if (!this.#reachesCheckpoint) this.#sets = [{ from: 1, set: setOfGenesis(genesis) }]
      for (let after = -1; this.#newest.from - 1 > after; ) {
        after = this.#newest.from - 1
        const { links } = await transport.ask(peer, 'sets', after)
        for (const link of links) this.#takeLink(link)
        if (!this.#reachesCheckpoint && this.#newest.from >= (checkpoint?.from ?? 1))
          throw new WrongAnswer('they lead past the validators of the checkpoint')
      }
      return true
    })
    if (!this.#reachesCheckpoint) throw new SourceEnded("no peer has links to the checkpoint's validators")
  }

  #takeLink(link: Parameters<typeof readLink>[0]): void {
    const { verifier, genesis } = this.#options
    const { from, set } = this.#newest
    const rules = rulesOfSet(set, genesis.faultModel)
    const read = readLink(link, { newest: rules, newestFrom: from })
    if (read === 'known') return
    if (typeof read === 'string') throw new WrongAnswer(read)
    const verified = verifier.verifyCertificateBy(read.finalization, rules)
    if (!verified.ok) throw new WrongAnswer(verified.detail)
    const { header, finalization } = link
    this.#sets.push({ from: read.from, set: read.set, link: { header, finalization } })
  }

  /** Guards against a long-range attack: former validators could sign a history that leads away from the checkpoint's
   *  validators, or never gets to them. Links are worthless until this is true. */
  get #reachesCheckpoint(): boolean {
    const { checkpoint } = this.#options
    return checkpoint === undefined || this.#setAt(checkpoint.height + 1).hash === checkpoint.set.hash
  }

  /** Fetches the last block before the era, finalized by the validators of its height. */
  #baseBlock(height: Height): Promise<FinalBlock> {
    return this.#source.ask(`block ${height}`, async (peer) => {
      for await (const final of this.#options.transport.ask(peer, 'blocks', { from: height, count: 1 }))
        return this.#verified(final, height)
      return undefined
    })
  }

  #verified(final: FinalBlock, height: Height): FinalBlock {
    const { verifier, checkpoint } = this.#options
    const { id, header } = final.block
    if (header.height !== height) throw new WrongAnswer(`it is of height ${header.height}`)
    // Do not penalize the peer for a validator set that this node has not learned of yet.
    const isOfKnown = header.validatorsHash === this.#setAt(height).hash
    if (!isOfKnown || header.nextValidatorsHash !== this.#setAt(height + 1).hash)
      throw new Error('it names validators that are not known')
    const verified = verifier.verifyFinalBlock(final, this.#rulesAt(height))
    if (!verified.ok) throw new WrongAnswer(verified.detail)
    requireWhole(final)
    requireTrusted(checkpoint, { height, id })
    return final
  }

  /** Fetches headers and ids, backwards from a verified block. */
  async #learnIds(
    target: EraBase,
    { from, id, to }: { readonly from: Header; readonly id: BlockId; readonly to: Height },
  ): Promise<void> {
    const { transport, checkpoint } = this.#options
    let next = { height: from.height, id }
    while (next.height >= to)
      await this.#source.ask(`ids of block ${next.height}`, async (peer) => {
        const before = next.height
        const count = Math.min(maxRequestedIds, next.height - to + 1)
        for await (const record of transport.ask(peer, 'ids', { from: next.height, count })) {
          const { height } = next
          requireTrusted(checkpoint, next)
          const header = verifiedHeader(record, next)
          await target.addIds({ height, header: record.header, ids: record })
          next = { height: height - 1, id: header.previousBlockId }
        }
        return next.height < before ? true : undefined
      })
  }

  /** Fetches the content of blocks whose headers are known. */
  async #learnBlocks(
    target: EraBase,
    { from, to }: { readonly from: Height; readonly to: Height },
  ): Promise<void> {
    let next = from
    while (next <= to)
      await this.#source.ask(`block ${next}`, async (peer) => {
        const before = next
        const request = { from: next, count: to - next + 1 }
        for await (const final of this.#options.transport.ask(peer, 'blocks', request)) {
          if (final.block.id !== target.blockIdAt(next)) throw new WrongAnswer('it is another one')
          await target.addBlock(this.#verified(final, next), this.#isDueAt(next))
          next += 1
        }
        return next > before ? true : undefined
      })
  }

  /** Returns the validator sets up to two heights after a block, and all validators convicted of double-signing up to
   *  that block. Convictions from before the block are read from the next height's set. */
  #setsAfter(final: FinalBlock, ids: HeaderWithIds['messageIds']) {
    const { height } = final.block.header
    const skipped = skippedOf(final, { sequence: ids, isDue: this.#isDueAt(height) })
    assert(skipped !== undefined, 'a block that was stored has other messages')
    const messages = messagesOf({ ...final, skipped })
    const current = this.#setAt(height + 1)
    const convicted = [...new Set([...current.convicted, ...convictedBy(messages)])]
    const next = nextSet({ height, current, messages, convicted, sha256 })
    const known = this.#sets.slice(1).filter(({ from }) => from <= height + 1)
    const sets: ProvenSet[] = known.map(({ from, set, link }) => ({ from, set, link }))
    if (next !== current) sets.push({ from: height + 2, set: next, link: undefined })
    return { sets, convicted }
  }
}

/** Returns the header if it has the expected id and the batch and message ids match the hashes in the header. */
function verifiedHeader(
  { header, batchIds, messageIds }: HeaderWithIds,
  { height, id }: { readonly height: Height; readonly id: BlockId },
): Header {
  if (sha256Hex(header) !== (id as string)) throw new WrongAnswer('another header than the next block names')
  const decoded = decodeHeader(header)
  if (!decoded.ok) throw new WrongAnswer(decoded.reason)
  const { value } = decoded
  assert(value.height === height, 'a block that follows one of another height')
  if (batchesHash(batchIds, sha256) !== value.batchesHash) throw new WrongAnswer('other batches')
  const root = Buffer.from(merkleRootOfIds(messageIds)).toString('hex')
  if (messageIds.length !== value.messageCount || root !== value.sequenceRoot)
    throw new WrongAnswer('other messages')
  return value
}
