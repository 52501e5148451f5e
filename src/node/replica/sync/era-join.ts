// The state sync download: joins a chain at its newest era, without the history before it (protocol E8). It fetches,
// in this order and for `ChainTrust` to judge:
// - the links from the anchor's next set onwards, unless the era starts below the anchor;
// - the base, which is the last block before the era;
// - the headers below the base, each with the batch and message ids that it commits to;
// - the last of these blocks in full, with their validator sets;
// - the older links (older-links.ts).
// All of this goes into an empty database. Block sync then executes the era from its first block.
import { convictedBy } from '../../../core/chain/index.ts'
import { type FinalBlock, maxRequestedIds } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import { eraStart, isInItsTime, keptFrom, nextSet } from '../../../core/sequencing/index.ts'
import {
  EraBase,
  type KeyValueStore,
  messagesOf,
  type StoredSet,
  skippedOf,
} from '../../../state/storage/index.ts'
import type {
  Checkpoint,
  Genesis,
  Height,
  KeptFrom,
  Message,
  PeerId,
  SetLink,
  TimeMs,
  ValidatorSet,
} from '../../../core/types/index.ts'
import { assert } from '../../../util/assert.ts'
import { mark } from '../../../util/marks.ts'
import { followLinks, requireIds, requireWhole, unlessInvalid, WrongAnswer } from '../peers/asking.ts'
import type { Log, Verifier } from '../ports.ts'
import { ChainTrust } from '../trust/chain-trust.ts'
import { AnchorFetcher } from './anchor.ts'
import type { Line } from './attempts.ts'
import { fetchOlderLinks } from './older-links.ts'
import { type OwnChain, readOwnFacts } from './own-chain.ts'
import { PeerSource, type PeerSourceOptions, SourceEnded, unlessEnded } from './peer-source.ts'

export interface EraJoinOptions {
  readonly genesis: Genesis
  readonly checkpoint?: Checkpoint | undefined
  /** The blocks that this node has verified so far. */
  readonly own?: OwnChain
  /** The time of this node's last block. Block times only increase along a chain, so a higher block that is not later
   *  is of another chain, such as one that the operators have abandoned. */
  readonly ownTime?: TimeMs
  readonly transport: PeerSourceOptions['transport']
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
  /** The highest height known to be final. */
  readonly bestHeight: () => Height
  /** Asked before the database is completed, after which it replaces the node's own. */
  readonly confirm?: (() => Promise<boolean>) | undefined
  readonly isOutdated?: () => boolean
  readonly clock: PeerSourceOptions['clock']
  readonly log: Log
  /** Passed to `PeerSource`. */
  readonly roundsMax?: number
  /** Passed to `ChainStore.open`. */
  readonly partMessages?: number
}

export class EraJoin {
  /** The oldest heights in the new database, once `run` has resolved. */
  kept: KeptFrom | undefined
  readonly #options: EraJoinOptions
  readonly #source: PeerSource

  constructor(options: EraJoinOptions) {
    this.#options = options
    this.#source = new PeerSource(options)
  }

  stop(): void {
    this.#source.stop()
  }

  /** Fills an empty store.
   *  @returns height of the base.
   *  @throws SourceEnded if stopped, or if no peer has the blocks any more; OtherHistory; StorageError. */
  async run(store: KeyValueStore): Promise<Height> {
    const { genesis, own, ownTime, bestHeight, confirm, log, partMessages } = this.#options
    // Read the height before fetching the links, so that the peers' replies cover every set change up to it.
    const best = bestHeight()
    const trust = new ChainTrust({ ...this.#options, own: await readOwnFacts(genesis, own) })
    const parts = { ...this.#options, trust, source: this.#source }
    const download = { ...parts, anchor: new AnchorFetcher(parts) }
    const plan = await fetchPlan(download, best)
    const start = eraStart(plan, best + 1)
    if (start === undefined) throw new SourceEnded('the chain has no era yet')
    const kept = keptFrom(plan, start)
    const base = { height: start - 1, blockId: await fetchBaseId(download, start - 1, ownTime) }
    log.info(
      { height: base.height, ids: kept.ids },
      'state sync: joining at the latest era; fetching earlier message ids to prevent duplicates',
    )
    const target = await EraBase.begin(store, {
      genesis,
      ...(partMessages === undefined ? {} : { partMessages }),
    })
    await fetchIds(download, target, kept.ids)
    const sets = await fetchSets(download, { from: kept.whole, to: start })
    const { eraBlocks, firstEra } = setAt(trust, start)
    if (eraBlocks !== plan.eraBlocks || firstEra !== plan.firstEra)
      throw new SourceEnded('a forged validator set named other eras than the chain has')
    const last = await fetchBlocks(download, target, { from: kept.whole, to: base.height })
    const { decided, convicted } = outcomeOf(trust, target, last)
    const olderLinks = await fetchOlderLinks(download, setAt(trust, kept.whole))
    if (confirm !== undefined && !(await confirm()))
      throw new SourceEnded(
        'a peer serves the next block, or signing has halted, so this node keeps its blocks',
      )
    await target.complete({
      base,
      firstIds: kept.ids,
      firstWhole: kept.whole,
      sets: [...sets.slice(1), ...decided],
      olderLinks,
      convicted,
    })
    mark('a node joined at an era')
    this.kept = kept
    return base.height
  }
}

interface Download {
  readonly trust: ChainTrust
  readonly source: PeerSource
  readonly anchor: AnchorFetcher
}

interface Heights {
  readonly from: Height
  readonly to: Height
}

/** A set with the era plan that applies after `best`. Plans never change, so any later set has it too. */
async function fetchPlan({ trust, source, anchor }: Download, best: Height): Promise<ValidatorSet> {
  if (trust.newest === undefined) {
    const height = Math.min(best, anchor.height)
    await anchor.idAt(height)
    const what = `the validators after block ${height}`
    const set = await unlessEnded(source.ask(what, (peer, line) => anchor.setAfter(peer, height, line)))
    if (set === undefined)
      throw new SourceEnded(
        `the header of this node's block ${height} or the validator set after it is damaged, and no peer has it; connect to a peer that keeps all blocks, or set a later checkpoint`,
      )
    if (best <= anchor.height) return set
  }
  const what = 'links to later validator sets'
  const follow = (peer: PeerId, line: Line) => fetchLinks(trust, peer, line)
  await source.ask(what, follow)
  // A lagging peer knows only the earlier links, and a Byzantine one may withhold some.
  await source.askAll(what, follow)
  // Slow peers have not been heard, and may be the only ones to know of eras.
  const hasEra = () => (trust.newest && eraStart(trust.newest.set, best + 1) !== undefined) || undefined
  if (hasEra() === undefined)
    await unlessEnded(source.ask(what, (peer, line) => follow(peer, line).then(hasEra), 1))
  assert(trust.newest !== undefined, 'the set after the anchor was fetched')
  return trust.newest.set
}

/** Follows one peer's links from the newest proven set. */
async function fetchLinks(trust: ChainTrust, peer: PeerId, line: Line): Promise<true> {
  const chain = {
    get linksAfter() {
      return trust.linksAfter
    },
    follow: (link: SetLink) => {
      const judged = trust.follow(link)
      if (judged.kind === 'accepted') line.onProgress()
      return judged
    },
  }
  await followLinks(chain, async (after) => (await line.ask(peer, 'sets', after)).links)
  return true
}

/** Afterwards the base is the lowest block that `trust` knows. */
async function fetchBaseId({ trust, source, anchor }: Download, height: Height, ownTime = 0) {
  const ask = async (peer: PeerId, line: Line) => {
    let final: FinalBlock | undefined
    for await (final of line.ask(peer, 'blocks', { from: height, count: 1 })) break
    if (final === undefined) return undefined
    const { header } = final.block
    if (header.height !== height) throw new WrongAnswer(`it is of height ${header.height}`)
    if (header.time <= ownTime)
      throw new WrongAnswer("it is older than this node's last block, so it is of another chain")
    // Faster peers may have withheld the links to its validators.
    if (trust.setAt(height)?.hash !== header.validatorsHash) await fetchLinks(trust, peer, line)
    return unlessInvalid(trust.addFinal(final))
  }
  if (height > anchor.height && (await unlessEnded(source.ask(`block ${height}`, ask))) === undefined)
    throw new SourceEnded(
      `no peer has block ${height} and links to its validators; connect to a peer that keeps all blocks, or set a recent checkpoint`,
    )
  return anchor.idAt(height)
}

/** Fetches headers and ids, from the base down to a height. */
async function fetchIds({ trust, source }: Download, target: EraBase, to: Height): Promise<void> {
  await source.ask(`ids of blocks ${to} to ${trust.lowest.height}`, async (peer, line) => {
    const from = trust.lowest.height
    let next = from
    for await (const record of line.ask(peer, 'ids', {
      from,
      count: Math.min(maxRequestedIds, from - to + 1),
    })) {
      const height = next--
      // Another peer may have been faster.
      if (height !== trust.lowest.height) continue
      requireIds(record, unlessInvalid(trust.addHeader(height, record.header)))
      await target.addIds({ height, header: record.header, ids: record })
      trust.descend(record.header, Number.NEGATIVE_INFINITY)
      line.onProgress()
      if (height === to) return true
    }
    return undefined
  })
}

/** Fetches the sets that tied headers name for these heights. @returns each with its first height in the range. */
async function fetchSets({ trust, source, anchor }: Download, { from, to }: Heights): Promise<StoredSet[]> {
  const sets: StoredSet[] = []
  for (let height = from; height <= to; height += 1) {
    const what = `the validators of block ${height}`
    const set =
      trust.setAt(height) ?? (await source.ask(what, (peer, line) => anchor.setAfter(peer, height - 1, line)))
    if (set.hash !== sets.at(-1)?.set.hash) sets.push({ from: height, set })
  }
  return sets
}

/** Fetches the content of blocks whose headers and sets are known. @returns the last one. */
async function fetchBlocks(download: Download, target: EraBase, { from, to }: Heights): Promise<FinalBlock> {
  const { trust, source } = download
  let missing = from
  return source.ask(`blocks ${from} to ${to}`, async (peer, line) => {
    let next = missing
    for await (const final of line.ask(peer, 'blocks', { from: next, count: to - next + 1 })) {
      const height = next++
      // Another peer may have been faster.
      if (height !== missing) continue
      if (final.block.id !== target.blockIdAt(height) || unlessInvalid(trust.judgeFinal(final)) === undefined)
        throw new WrongAnswer('it is another one')
      requireWhole(final)
      await target.addBlock(final, isDueAt(trust, height))
      missing += 1
      line.onProgress()
      if (height === to) return final
    }
    return undefined
  })
}

/** The set two heights after the base, if it is a new one, and all validators convicted up to the base. Convictions
 *  from before the base are read from the next height's set. */
function outcomeOf(trust: ChainTrust, target: EraBase, base: FinalBlock) {
  const { height } = base.block.header
  const skipped = skippedOf(base, { sequence: target.idsOf(height), isDue: isDueAt(trust, height) })
  assert(skipped !== undefined, 'a block that was stored has other messages')
  const messages = messagesOf({ ...base, skipped })
  const current = setAt(trust, height + 1)
  const convicted = [...new Set([...current.convicted, ...convictedBy(messages)])]
  const set = nextSet({ height, current, messages, convicted, sha256 })
  return { decided: set === current ? [] : [{ from: height + 2, set }], convicted }
}

function isDueAt(trust: ChainTrust, height: Height): (message: Message) => boolean {
  const set = setAt(trust, height)
  return (message) => isInItsTime(set, message, height)
}

function setAt(trust: ChainTrust, height: Height): ValidatorSet {
  const set = trust.setAt(height)
  assert(set !== undefined, 'the sets of the whole blocks were fetched')
  return set
}
