// The state sync download: joins a chain at its newest era, without the history before it (protocol §3.9). It
// fetches three things from peers:
// - the validator set changes, each proven by the previous set. They must agree with the node's anchor (anchor.ts);
// - the last block before the era: an ancestor of the anchor, or else finalized by the validators of its height;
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
import { batchesHash, eraStart, isInItsTime, keptFrom, nextSet } from '../../sequencing/index.ts'
import {
  EraBase,
  type KeyValueStore,
  messagesOf,
  type ProvenSet,
  skippedOf,
  unlessUnreadable,
} from '../../storage/index.ts'
import type {
  BlockId,
  Checkpoint,
  Genesis,
  Hash,
  Header,
  Height,
  Message,
  SetLink,
  ValidatorSet,
} from '../../types/index.ts'
import { assert } from '../../util/assert.ts'
import { RequestFailed } from '../../util/errors.ts'
import { mark } from '../../util/marks.ts'
import { OtherHistory, requireWhole, WrongAnswer } from '../peers/asking.ts'
import { otherValidators, readLink } from '../peers/set-links.ts'
import type { Clock, Log, Transport, Verifier } from '../ports.ts'
import { Anchor } from './anchor.ts'
import { nextTerms, type OwnChain, type Term } from './own-chain.ts'
import { PeerSource, SourceEnded, unlessEnded } from './peer-source.ts'

export interface EraJoinOptions {
  readonly genesis: Genesis
  readonly checkpoint?: Checkpoint | undefined
  /** The blocks that this node has verified so far. */
  readonly own?: OwnChain
  readonly transport: Pick<Transport<'sets' | 'headers' | 'ids' | 'blocks'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
  /** The highest height known to be final. */
  readonly bestHeight: () => Height
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
  /** Passed to `PeerSource`. */
  readonly roundsMax?: number
  /** Passed to `ChainStore.open`. */
  readonly partMessages?: number
}

interface KnownSet extends Omit<ProvenSet, 'link'> {
  readonly link?: ProvenSet['link']
}

/** Sorted by height, starting at genesis. */
type SetChain = [KnownSet, ...KnownSet[]]

/** The ids of the headers that have been fetched by hash links. */
type TiedIds = Pick<EraBase, 'blockIdAt'>

export class EraJoin {
  readonly #options: EraJoinOptions
  readonly #source: PeerSource
  readonly #anchor: Anchor
  #sets: SetChain
  /** What the anchor and the headers tied to it say about the sets. Former validators could sign any other links. */
  #terms: Term[] = []
  /** What the checkpoint or the node's own blocks say, whichever is not the anchor. The sets must have these terms too,
   *  but they may be of another history than the anchor, so no peer is penalized for missing them. */
  #earlier: Term[] = []

  constructor(options: EraJoinOptions) {
    this.#options = options
    this.#source = new PeerSource(options)
    this.#anchor = new Anchor({ ...options, source: this.#source })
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
    await this.#learnTerms(best)
    await this.#learnSets()
    const plan = this.#newest.set
    const start = eraStart(plan, best + 1)
    if (start === undefined) throw new SourceEnded('the chain has no era yet')
    const baseId = await this.#baseId(start - 1)
    const kept = keptFrom(plan, start)
    log.info(
      { height: start - 1, ids: kept.ids },
      'state sync: joining at the latest era; fetching earlier message ids to prevent duplicates',
    )
    const target = await EraBase.begin(store, {
      genesis,
      ...(partMessages === undefined ? {} : { partMessages }),
    })
    await this.#learnIds(target, { from: start - 1, id: baseId, to: kept.ids })
    if (!this.#agrees(target)) await this.#learnSets(target)
    const { eraBlocks, firstEra } = this.#setAt(start)
    if (eraBlocks !== plan.eraBlocks || firstEra !== plan.firstEra)
      throw new SourceEnded('a forged validator set named other eras than the chain has')
    const base = await this.#learnBlocks(target, { from: kept.whole, to: start - 1 })
    await target.complete({
      base: { height: start - 1, blockId: baseId },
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

  async #learnTerms(best: Height): Promise<void> {
    const { checkpoint, own } = this.#options
    const ownTerms = own === undefined ? [] : await nextTerms(own)
    if (checkpoint !== undefined) {
      const { from, height, set } = checkpoint
      const term = { from, to: height + 1, hash: set.hash }
      if (height > (own?.tip.height ?? 0)) {
        this.#terms = [term]
        this.#earlier = ownTerms
        return
      }
      // As much of the term as `requireCheckpoint` will demand of the new database.
      this.#earlier = [{ ...term, from: Math.max(from, height) }]
    }
    this.#terms = await this.#withTipTerm(ownTerms, best)
  }

  /** A block above the anchor is accepted by its signatures, so joining there needs the set that the anchor itself
   *  names. A damaged database may have lost that header, and the validators of an earlier one may have left since. */
  async #withTipTerm(terms: Term[], best: Height): Promise<Term[]> {
    const { height } = this.#anchor
    if (height === 0 || best <= height || terms[0]?.from === height + 1) return terms
    const header = await unlessEnded(
      this.#source.ask(`the header of block ${height}`, (peer) => this.#anchor.header(peer)),
    )
    if (header === undefined)
      throw new SourceEnded(
        `the header of this node's last block, ${height}, is damaged, and no peer has it; connect to a peer that keeps all blocks, or set a later checkpoint`,
      )
    return [...terms, { from: height + 1, to: height + 1, hash: header.nextValidatorsHash }]
  }

  /** The sets that the node's own blocks prove, as far as their links are readable. None if they contradict a known term
   *  or block id, because an earlier state sync may have stored forged links. */
  async #ownSets(tied?: TiedIds): Promise<SetChain> {
    const { own } = this.#options
    const sets: SetChain = [this.#sets[0]]
    await this.#extend(
      sets,
      async (after) => (await unlessUnreadable(async () => own?.readSetLinks(after))) ?? [],
    ).catch((error: unknown) => {
      if (!(error instanceof WrongAnswer)) throw error
    })
    const terms = this.#terms.concat(this.#earlier)
    // The sets end early if links are lost, so they can only contradict the terms that they reach.
    const reached = [...sets, ...terms.filter((term) => hasTerm(sets, term))]
    const isContradicted = (term: Term) =>
      reached.some(({ from }) => from >= term.from) && !hasTerm(sets, term)
    return terms.some(isContradicted) || !this.#areTied(sets, tied) ? [sets[0]] : sets
  }

  /** Fetches all validator set changes after the node's own. Asks every peer, because a lagging one knows only the
   *  earlier changes and a Byzantine one may withhold some. Starts over with each peer until the changes agree with the
   *  anchor. */
  async #learnSets(tied?: TiedIds): Promise<void> {
    const { transport } = this.#options
    const agrees = () => this.#agrees(tied)
    const ownSets = await this.#ownSets(tied)
    this.#sets = [...ownSets]
    const what = `links to the validator sets ${this.#earlier.length === 0 ? 'that this node trusts' : "of both this node's blocks and its checkpoint"}`
    await this.#source.askAll(what, async (peer) => {
      if (!agrees()) this.#sets = [...ownSets]
      await this.#extend(this.#sets, async (after) => (await transport.ask(peer, 'sets', after)).links)
      return agrees() ? true : undefined
    })
    if (!agrees()) throw new SourceEnded(`no peer has ${what}`)
  }

  /** Appends the sets of valid links. Stops early once the sets contradict the anchor, because a forger could send links
   *  forever. @throws WrongAnswer */
  async #extend(sets: SetChain, linksAfter: (height: Height) => Promise<readonly SetLink[]>): Promise<void> {
    const { verifier, genesis } = this.#options
    const newest = () => sets.at(-1) ?? sets[0]
    for (let after = -1; newest().from - 1 > after; ) {
      after = newest().from - 1
      for (const link of await linksAfter(after)) {
        const rules = rulesOfSet(newest().set, genesis.faultModel)
        const read = readLink(link, { newest: rules, newestFrom: newest().from })
        if (read === 'known') continue
        if (read === otherValidators && newest().link !== undefined) continue
        if (typeof read === 'string') throw new WrongAnswer(read)
        const verified = verifier.verifyCertificateBy(read.finalization, rules)
        if (!verified.ok) throw new WrongAnswer(verified.detail)
        const { header, finalization } = link
        sets.push({ from: read.from, set: read.set, link: { header, finalization } })
      }
      if (this.#terms.some((term) => term.from <= newest().from && !hasTerm(sets, term)))
        throw new WrongAnswer('they lead past the validators that this node trusts')
    }
  }

  /** Whether the sets have every known term, and their links are tied. */
  #agrees(tied?: TiedIds): boolean {
    const terms = this.#terms.concat(this.#earlier)
    return terms.every((term) => hasTerm(this.#sets, term)) && this.#areTied(this.#sets, tied)
  }

  /** Whether no link contradicts a block id that this node has tied or trusts. */
  #areTied(sets: SetChain, tied?: TiedIds): boolean {
    const { own, checkpoint } = this.#options
    return sets.every(({ from, link }) => {
      if (link === undefined) return true
      const ofCheckpoint = checkpoint?.height === from - 1 ? checkpoint.blockId : undefined
      const id = tied?.blockIdAt(from - 1) ?? own?.recordedIdAt(from - 1) ?? ofCheckpoint
      return id === undefined || (sha256Hex(link.header) as string) === id
    })
  }

  /** The id of the last block before the era. */
  #baseId(height: Height): Promise<BlockId> {
    if (height <= this.#anchor.height) return this.#anchor.idAt(height)
    return this.#source.ask(`block ${height}`, async (peer) => {
      for await (const final of this.#options.transport.ask(peer, 'blocks', { from: height, count: 1 }))
        return this.#verified(final, height).block.id
      return undefined
    })
  }

  #verified(final: FinalBlock, height: Height): FinalBlock {
    const { verifier } = this.#options
    const { header } = final.block
    if (header.height !== height) throw new WrongAnswer(`it is of height ${header.height}`)
    // Do not penalize the peer for a validator set that this node has not learned of yet.
    const isOfKnown = header.validatorsHash === this.#setAt(height).hash
    if (!isOfKnown || header.nextValidatorsHash !== this.#setAt(height + 1).hash)
      throw new RequestFailed('it names validators that are not known')
    const verified = verifier.verifyFinalBlock(final, this.#rulesAt(height))
    if (!verified.ok) throw new WrongAnswer(verified.detail)
    requireWhole(final)
    return final
  }

  /** Fetches headers and ids, backwards from a verified block. */
  async #learnIds(
    target: EraBase,
    { from, id, to }: { readonly from: Height; readonly id: BlockId; readonly to: Height },
  ): Promise<void> {
    const { transport } = this.#options
    let next = { height: from, id }
    while (next.height >= to)
      await this.#source.ask(`ids of block ${next.height}`, async (peer) => {
        const before = next.height
        const count = Math.min(maxRequestedIds, next.height - to + 1)
        for await (const record of transport.ask(peer, 'ids', { from: next.height, count })) {
          const { height } = next
          if (height === this.#anchor.height && !(await this.#anchor.admits(height, next.id)))
            throw new OtherHistory(
              { height, blockId: await this.#anchor.idAt(height) },
              `later blocks descend from ${next.id}`,
            )
          const header = verifiedHeader(record, next)
          this.#noteTerm(height + 1, header.nextValidatorsHash)
          this.#noteTerm(height, header.validatorsHash)
          await target.addIds({ height, header: record.header, ids: record })
          next = { height: height - 1, id: header.previousBlockId }
        }
        return next.height < before ? true : undefined
      })
  }

  /** Call with descending heights. */
  #noteTerm(height: Height, hash: Hash): void {
    const last = this.#terms.at(-1)
    if (last?.hash === hash && (last.from === height || last.from === height + 1))
      this.#terms[this.#terms.length - 1] = { ...last, from: height }
    else this.#terms.push({ from: height, to: height, hash })
  }

  /** Fetches the content of blocks whose headers are known. @returns the last one. */
  async #learnBlocks(
    target: EraBase,
    { from, to }: { readonly from: Height; readonly to: Height },
  ): Promise<FinalBlock> {
    for (let next = from; ; ) {
      const last = await this.#source.ask(`block ${next}`, async (peer) => {
        let received: FinalBlock | undefined
        const request = { from: next, count: to - next + 1 }
        for await (const final of this.#options.transport.ask(peer, 'blocks', request)) {
          if (final.block.id !== target.blockIdAt(next)) throw new WrongAnswer('it is another one')
          await target.addBlock(this.#verified(final, next), this.#isDueAt(next))
          received = final
          next += 1
        }
        return received
      })
      if (next > to) return last
    }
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

function hasTerm(sets: SetChain, { from, to, hash }: Term): boolean {
  const last = sets.findLast((each) => each.from <= to)
  return last !== undefined && last.from <= Math.max(1, from) && last.set.hash === hash
}

/** Returns the header if it has the expected id and the batch and message ids match the hashes in the header. */
export function verifiedHeader(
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
