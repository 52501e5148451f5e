// The rule of trust (protocol R1 to R3). A node's anchor is its own last block, or its checkpoint if that is later.
// Former validators could sign anything for the heights up to it, so these blocks are accepted only by hash links from
// the anchor, and their validator sets only by the hashes in those headers. Later blocks are accepted by the signatures
// of the anchor's next set, or of a set that links lead to from there.
//
// Block sync, state sync and both kinds of repair fetch data, and this class judges it. It does no I/O.
import {
  decodeAnySet,
  decodeHeader,
  type FinalBlock,
  rulesOfSet,
  setOfGenesis,
} from '../../../core/codec/index.ts'
import { sha256, sha256Hex } from '../../../core/crypto/native/index.ts'
import type {
  BlockId,
  Checkpoint,
  Genesis,
  Hash,
  Header,
  Height,
  SetLink,
  ValidatorSet,
} from '../../../core/types/index.ts'
import { assert } from '../../../util/assert.ts'
import type { Verifier } from '../ports.ts'
import {
  accepted,
  type BlockAt,
  type Checked,
  covers,
  invalid,
  type Judged,
  type KnownId,
  OtherHistory,
  overlap,
  type OwnFacts,
  type Term,
  unrelated,
} from './facts.ts'
import { type LinkedSet, type LinkFollower, type SetFrom, verifyLink } from './links.ts'
import { OlderLinks } from './older-links.ts'

export interface ChainTrustOptions {
  readonly genesis: Genesis
  readonly own: OwnFacts
  readonly checkpoint?: Checkpoint | undefined
  readonly verifier: Pick<Verifier, 'verifyCertificateBy' | 'verifyFinalBlock'>
}

/** While it follows hash links down to a height, the node keeps the ids of this many heights above that one. Beyond
 *  them it keeps one id in `sparseHeights` and fetches the headers again later, so that a long chain takes little
 *  memory. */
const denseHeights = 65_536
const sparseHeights = 1_024

export class ChainTrust implements LinkFollower<LinkedSet> {
  readonly anchor: KnownId
  readonly #options: ChainTrustOptions
  /** Descending. Each is an ancestor of the first, which is the anchor or a later block that `addFinal` accepted. */
  #ids: [KnownId, ...KnownId[]]
  /** The lower of the node's last block and its checkpoint, until it is known to be an ancestor of the anchor. */
  #untied: KnownId | undefined
  /** Where the last search of the node's own records began. Repeating it would find nothing new. */
  #searchedFrom: Height | undefined
  /** What tied headers say about each set, and the id of the set's last block if that is among them. */
  readonly #tiedTerms = new Map<Hash, Term & { readonly lastId: BlockId | undefined }>()
  /** Bytes prove nothing by themselves: a set counts only where a term names its hash. */
  readonly #sets = new Map<Hash, ValidatorSet>()
  /** The sets above the anchor's own, ascending: proven by links, or by blocks that the node has appended since. */
  #later: (SetFrom | LinkedSet)[] = []

  /** @throws OtherHistory if the node's own blocks contradict its checkpoint. */
  constructor(options: ChainTrustOptions) {
    const { genesis, own, checkpoint } = options
    this.#options = options
    for (const set of [setOfGenesis(genesis), ...own.sets, ...(checkpoint ? [checkpoint.set] : [])])
      this.#sets.set(set.hash, set)
    const tip = { ...own.tip, source: 'own' } as const
    const named = checkpoint && ({ ...blockOf(checkpoint), source: 'checkpoint' } as const)
    const isAhead = named !== undefined && named.height > tip.height
    this.anchor = isAhead ? named : tip
    this.#ids = [this.anchor]
    const lower = isAhead ? tip : named
    this.#untied = checkpoint === undefined || isOnOwnChain(own, checkpoint) ? undefined : lower
  }

  /** False until hash links have shown that the node's own blocks and its checkpoint are of one chain. */
  get isTied(): boolean {
    return this.#untied === undefined
  }

  /** The lowest block to which hash links have been followed. */
  get lowest(): KnownId {
    return this.#ids.at(-1) ?? this.#ids[0]
  }

  /** The id at a height up to the anchor's, or else the heights whose headers `descend` needs next. Cheapest for
   *  ascending heights, because it drops the ids below.
   *  @throws OtherHistory */
  idAt(height: Height): BlockId | { readonly from: Height; readonly count: number } {
    assert(height <= this.#ids[0].height, 'no id is known above the anchor')
    const untied = this.#untied
    // On the way down, stop to compare.
    const next = untied !== undefined && untied.height >= height ? untied.height : height
    while (this.lowest.height < next) this.#ids.pop()
    const recorded = this.#recordedFrom(next)
    if (recorded !== undefined) this.#push(recorded, height)
    if (this.lowest.height === height) return this.lowest.blockId
    if (this.lowest.height === next) return this.idAt(height)
    return { from: this.lowest.height, count: this.lowest.height - next }
  }

  /** Judges the header of the lowest known block, and learns the id of its parent.
   *  @param wanted the height from which the caller will ask for ids.
   *  @throws OtherHistory */
  descend(bytes: Uint8Array, wanted: Height): Checked<Header> {
    const judged = this.addHeader(this.lowest.height, bytes)
    if (judged.kind !== 'accepted') return judged
    const { height, previousBlockId } = judged.value
    this.#push({ height: height - 1, blockId: previousBlockId, source: 'header' }, wanted)
    return judged
  }

  /** Judges the header of a block whose id is known, and learns which sets it names. */
  addHeader(height: Height, bytes: Uint8Array): Checked<Header> {
    const blockId = this.#ids.findLast((known) => known.height === height)?.blockId
    assert(blockId !== undefined, 'a header is judged by a known id')
    const header = (sha256Hex(bytes) as string) === blockId ? decodeHeader(bytes) : undefined
    if (header?.ok !== true || header.value.height !== height)
      return invalid(`its block ${height} is not the one that this node trusts`)
    const { validatorsHash, nextValidatorsHash } = header.value
    this.#noteTerm(height + 1, nextValidatorsHash)
    this.#noteTerm(height, validatorsHash, validatorsHash === nextValidatorsHash ? undefined : blockId)
    return accepted(header.value)
  }

  /** Judges a block's signatures, by the set that is known for its height. */
  judgeFinal(final: FinalBlock): Judged<FinalBlock> {
    const { genesis, verifier } = this.#options
    const { height, validatorsHash } = final.block.header
    const set = this.setAt(height)
    if (set?.hash !== validatorsHash) return unrelated
    const verified = verifier.verifyFinalBlock(final, rulesOfSet(set, genesis.faultModel))
    return verified.ok ? accepted(final) : invalid(verified.detail)
  }

  /** Judges a block at the anchor's height or above by its signatures. Hash links then start at a later block.
   *  @throws OtherHistory if the checkpoint's own validators finalized another block at its height. */
  addFinal(final: FinalBlock): Judged<FinalBlock> {
    const known = {
      height: final.block.header.height,
      blockId: final.block.id,
      source: 'signatures',
    } as const
    assert(known.height >= this.anchor.height, 'signatures prove nothing below the anchor')
    const judged = this.judgeFinal(final)
    if (judged.kind !== 'accepted') return judged
    this.#compare(known)
    if (known.height > this.anchor.height) this.#ids = [known]
    return judged
  }

  /** The hash of the set at a height, from a tied header or from the anchor itself. */
  setHashAt(height: Height): Hash | undefined {
    return [...this.#tiedTerms.values(), ...this.#anchorTerms].find((term) => covers(term, height))?.hash
  }

  /** The set at a height. Undefined if its hash or its bytes are still to be fetched. */
  setAt(height: Height): ValidatorSet | undefined {
    const hash = this.setHashAt(height)
    if (hash !== undefined) return this.#sets.get(hash)
    return [...this.#afterAnchor, ...this.#later].findLast(({ from }) => from <= height)?.set
  }

  /** Keeps a set if it is the one at that height. Whoever has signed it does not matter. */
  offerSet(height: Height, bytes: Uint8Array): void {
    const set = sha256Hex(bytes) === this.setHashAt(height) ? decodeAnySet(bytes, sha256) : undefined
    if (set?.ok === true) this.#sets.set(set.value.hash, set.value)
  }

  /** The newest proven set; undefined while the set after the anchor is unknown. */
  get newest(): SetFrom | undefined {
    return this.#later.at(-1) ?? this.#afterAnchor.at(-1)
  }

  get linksAfter(): Height | undefined {
    return this.newest && this.newest.from - 1
  }

  /** Judges a link from the newest proven set to the next. */
  follow(link: SetLink): Judged<LinkedSet> {
    const { genesis, verifier } = this.#options
    const { newest } = this
    const judged = newest ? verifyLink(link, newest, { faultModel: genesis.faultModel, verifier }) : unrelated
    if (judged.kind === 'accepted') this.#later.push(judged.value)
    return judged
  }

  /** Takes note of the blocks that the node has appended, and keeps only the newest proven set.
   *  @param nextSet the set two heights above the node's last block. */
  advance({ height, nextSet }: { readonly height: Height; readonly nextSet: ValidatorSet }): void {
    const isNewest = this.isTied && height + 2 >= (this.newest?.from ?? this.anchor.height + 1)
    this.#later = isNewest ? [{ from: height + 2, set: nextSet }] : this.#later.slice(-1)
  }

  /** Starts a chain of links from genesis to a set that a tied header names.
   *  @param agreement `full`: with everything that the node knows. `least`: with the tied headers, and with whichever of
   *  its checkpoint and its own blocks these have not reached. */
  olderLinks(last: ValidatorSet, agreement: 'full' | 'least'): OlderLinks {
    const { genesis, own, checkpoint, verifier } = this.#options
    const ownTerms = own.storedTerm === undefined ? own.nextTerms : [own.storedTerm]
    const tied = [...this.#tiedTerms.values()]
    const tiedIds = new Map(tied.map(({ to, lastId }) => [to, lastId]))
    tiedIds.set(this.lowest.height, this.lowest.blockId)
    const isUnreached = checkpoint !== undefined && checkpoint.height < this.lowest.height
    const least = {
      faultModel: genesis.faultModel,
      verifier,
      first: setOfGenesis(genesis),
      last,
      // State sync replaces the node's own blocks, so it must not do so for a checkpoint of another history.
      terms: [...tied, ...(this.#untied?.source === 'own' ? ownTerms : [])],
      idAt: (height: Height) => tiedIds.get(height),
      // As `isOnOwnChain` will demand of the new database.
      through: isUnreached ? checkpoint.set.hash : undefined,
    }
    if (agreement === 'least') return new OlderLinks(least)
    const linked = this.#later.filter((each) => 'last' in each)
    const namedIds = new Map(linked.map(({ from, last }) => [from - 1, last.blockId]))
    if (checkpoint !== undefined) namedIds.set(checkpoint.height, checkpoint.blockId)
    const linkedTerms = linked.map(({ from, set }) => ({ from, to: from, hash: set.hash }))
    return new OlderLinks({
      ...least,
      terms: [...tied, ...ownTerms, ...linkedTerms, ...(checkpoint ? [termOf(checkpoint)] : [])],
      idAt: (height) => least.idAt(height) ?? namedIds.get(height) ?? own.idAt(height),
    })
  }

  get #anchorTerms(): readonly Term[] {
    const { own, checkpoint } = this.#options
    if (this.anchor.source === 'checkpoint' && checkpoint !== undefined) {
      const term = termOf(checkpoint)
      return [{ ...term, from: Math.max(term.from, checkpoint.height) }]
    }
    return own.nextTerms.filter(({ from }) => from > this.anchor.height)
  }

  /** The sets of the one or two heights that the anchor determines; none while the first is unknown. */
  get #afterAnchor(): SetFrom[] {
    const known: SetFrom[] = []
    for (const from of [this.anchor.height + 1, this.anchor.height + 2]) {
      const hash = this.setHashAt(from)
      const set = hash && this.#sets.get(hash)
      if (set === undefined) break
      known.push({ from, set })
    }
    return known
  }

  /** The lowest id that the node's own chain records, from a height up to the lowest known id, if that is of its own
   *  chain. After a long gap, skips the pruned heights, which may be millions. */
  #recordedFrom(from: Height): KnownId | undefined {
    const { own } = this.#options
    if (this.lowest.height > own.tip.height || from === this.#searchedFrom) return undefined
    this.#searchedFrom = from
    for (let height = from; height < this.lowest.height;) {
      const blockId = own.idAt(height)
      if (blockId !== undefined) return { height, blockId, source: 'own' }
      height = Math.max(height + 1, height - from < sparseHeights ? 0 : own.firstHeight)
    }
    return undefined
  }

  #push(known: KnownId, wanted: Height): void {
    this.#compare(known)
    const { height } = this.lowest
    const isNeeded = this.#ids.length === 1 || height === this.#options.own.tip.height
    if (!isNeeded && height >= wanted + denseHeights && height % sparseHeights !== 0) this.#ids.pop()
    this.#ids.push(known)
  }

  /** Every id that the node learns passes through here. @throws OtherHistory */
  #compare({ height, blockId, source }: KnownId): void {
    const { checkpoint, own } = this.#options
    const differs = (block: BlockAt) => block.height === height && block.blockId !== blockId
    if (checkpoint !== undefined && differs(checkpoint)) {
      const found =
        source === 'signatures'
          ? `the validators known to this node finalized block ${blockId} there`
          : `${height > own.tip.height ? 'later blocks descend from' : 'the local chain has'} ${blockId}`
      throw new OtherHistory(checkpoint, found)
    }
    if (differs(own.tip))
      throw new OtherHistory(checkpoint, `it does not descend from this node's block ${height}`)
    if (height === this.#untied?.height) this.#untied = undefined
  }

  #noteTerm(height: Height, hash: Hash, lastId?: BlockId): void {
    const known = this.#tiedTerms.get(hash) ?? { from: height, to: height, lastId }
    const [from, to] = [Math.min(known.from, height), Math.max(known.to, height)]
    this.#tiedTerms.set(hash, { from, to, hash, lastId: lastId ?? known.lastId })
  }
}

const blockOf = ({ height, blockId }: BlockAt): BlockAt => ({ height, blockId })

function termOf({ from, height, set }: Checkpoint): Term {
  return { from: Math.max(1, from), to: height + 1, hash: set.hash }
}

/** Compares a checkpoint with what the node's own records say.
 *  @returns false if only headers from peers can decide. @throws OtherHistory */
export function isOnOwnChain(own: OwnFacts, checkpoint: Checkpoint): boolean {
  const { height, blockId, set } = checkpoint
  const id =
    height < own.tip.height ? own.idAt(height) : height === own.tip.height ? own.tip.blockId : undefined
  if (id === blockId) return true
  if (id !== undefined) throw new OtherHistory(checkpoint, `the local chain has ${id}`)
  const term = termOf(checkpoint)
  const next = own.nextTerms.findLast(({ from }) => from <= term.to)
  if (next !== undefined && overlap(next, term) && next.hash !== term.hash)
    throw new OtherHistory(
      checkpoint,
      `the local chain has other validators at height ${Math.min(next.to, term.to)}`,
    )
  if (own.served === undefined || own.served.height < height) return own.tip.height === 0
  // The block is pruned. Older links cannot say when a set was in force, but nobody can forge the signatures of the
  // checkpoint's set. Without this check, a forged chain could evade every checkpoint by claiming a great height.
  if (own.served.signers.includes(set.hash)) return true
  throw new OtherHistory(checkpoint, 'the local chain has pruned that block, and has only other validators')
}
