// Learns later validator sets ahead of the blocks that introduce them (protocol §3.8): requests set links from peers
// that are ahead, and verifies each against the newest known set. A node that is far behind thus knows whose height
// claims to trust, even if all the validators that it knew have left.
import {
  decodeAnySet,
  decodeCertificate,
  decodeHeader,
  type SetRules,
  type SetsReply,
} from '../../codec/index.ts'
import { sha256, sha256Hex } from '../../crypto/native/index.ts'
import type {
  Certificate,
  Hash,
  Header,
  Height,
  PeerId,
  SetLink,
  TimeMs,
  ValidatorSet,
} from '../../types/index.ts'
import { mark } from '../../util/marks.ts'
import { type Clock, type Inputs, type Log, type Transport, trusted, type Verifier } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { askPeer, WrongAnswer } from './asking.ts'

export interface SetLinksOptions {
  readonly transport: Pick<Transport<'sets'>, 'peers' | 'ask' | 'reportPeer'>
  readonly verifier: Pick<Verifier, 'verifyCertificateBy'>
  readonly sets: ValidatorSets
  readonly anchor: { readonly height: Height; header(peer: PeerId): Promise<Header | undefined> }
  readonly head: { readonly state: { readonly height: Height; readonly set: Pick<ValidatorSet, 'hash'> } }
  readonly inputs: Inputs
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly log: Log
  readonly onFatal: (error: unknown) => void
}

/** The chain determines the sets for this many heights above its tip. */
const knownAhead = 2
/** Minimum interval between requests, unless the last one returned new links. */
const pauseMs = 2_000
/** No proof of a fault if the newest set rests on a link: former validators may have forged that one. */
export const otherValidators = 'its header is of other validators'

export class SetLinks {
  readonly #options: SetLinksOptions
  #isAsking = false
  #askedMs = Number.NEGATIVE_INFINITY
  /** Finalization of the newest link. This node signs nothing at that height (S9). If the peers that finalized the
   *  block are gone, the remaining validators might not reach a quorum without this node's vote, so it sends them this
   *  certificate instead. */
  #finalization: { readonly certificate: Certificate; readonly setHash: Hash } | undefined
  /** The first retained block of each peer that was asked. */
  readonly #firstBlocks = new Map<PeerId, Height>()
  #hasWarned = false

  constructor(options: SetLinksOptions) {
    this.#options = options
  }

  /** Call for every status of a peer. */
  onPeerHeight(peer: PeerId, finalHeight: Height): void {
    const { head, clock, sets, onFatal } = this.#options
    const nowMs = clock.elapsedMs()
    const isSoon = nowMs - this.#askedMs < pauseMs
    if (this.#isAsking || isSoon || finalHeight <= head.state.height + knownAhead) return
    // Later sets may use an encoding that this release cannot read.
    if (sets.newerRules !== undefined) return
    this.#isAsking = true
    this.#askedMs = nowMs
    // Earlier releases do not support this request.
    askPeer(this.#options, { peer, what: 'links to validator sets' }, () => this.#ask(peer))
      .catch(onFatal)
      .finally(() => {
        this.#isAsking = false
      })
  }

  /** Passes a held finalization to the core if its height has begun. */
  offerFinalization(): void {
    const { anchor, head, inputs } = this.#options
    const held = this.#finalization
    if (held?.certificate.height !== head.state.height + 1) return
    this.#finalization = undefined
    // Former validators may have forged the link. Signatures count only above the anchor, and only those of the set
    // that the node's own blocks name (R2).
    if (held.certificate.height > anchor.height && held.setHash === head.state.set.hash)
      inputs.add({ kind: 'certificate', certificate: trusted(held.certificate) })
  }

  async #ask(peer: PeerId): Promise<void> {
    const { transport, sets, head } = this.#options
    if (sets.isNewestStale) await this.#fetchAnchorSet(peer)
    for (let isMore = true; isMore; ) {
      // State sync may have stored a forged link that dates the newest set too early.
      const after = Math.max(sets.newestFrom - 1, head.state.height)
      const { firstBlock, links } = await transport.ask(peer, 'sets', after)
      this.#noteFirst(peer, firstBlock)
      if (sets.isNewestStale) return
      const fault = this.#take(links)
      this.offerFinalization()
      if (fault !== undefined) throw new WrongAnswer(fault)
      isMore = sets.newestFrom - 1 > after
    }
  }

  /** Fetches the set that the anchor names, which a damaged database has lost (R2). Its hash identifies it, so no
   *  signature counts. It is in the last link up to the anchor, and bisection bounds the requests to find that. */
  async #fetchAnchorSet(peer: PeerId): Promise<void> {
    const { transport, sets, anchor } = this.#options
    const { height } = anchor
    const hash = (await anchor.header(peer))?.nextValidatorsHash
    if (hash === undefined) return
    const trust = (set: ValidatorSet) => sets.trust({ height, from: height + 1, set })
    if (sets.newest.set.hash === hash) return trust(sets.newest.set)
    for (let [low, high] = [0, height]; low < high; ) {
      const after = Math.floor((low + high) / 2)
      const { links } = await transport.ask(peer, 'sets', after)
      for (const link of links) {
        const set = decodeAnySet(link.set, sha256)
        if (set.ok && set.value.hash === hash) return trust(set.value)
      }
      const first = links[0] && decodeHeader(links[0].header)
      if (first?.ok === true && first.value.height <= height) low = after + 1
      else high = after
    }
  }

  /** Warns once if all connected peers have pruned the next block. */
  #noteFirst(peer: PeerId, firstBlock: Height): void {
    const { transport, head, log } = this.#options
    const next = head.state.height + 1
    const connected = transport.peers().map(({ peerId }) => peerId)
    for (const known of this.#firstBlocks.keys())
      if (!connected.includes(known)) this.#firstBlocks.delete(known)
    this.#firstBlocks.set(peer, firstBlock)
    if (this.#hasWarned || connected.some((each) => (this.#firstBlocks.get(each) ?? 0) <= next)) return
    this.#hasWarned = true
    log.warn(
      { firstBlock },
      `all connected peers have pruned block ${next}; catching up needs state sync ("history: eras") or a peer that keeps all blocks`,
    )
  }

  /** Applies links in order, up to the first invalid one.
   *  @returns why that link is invalid. */
  #take(links: SetsReply['links']): string | undefined {
    const { verifier, sets, log } = this.#options
    for (const link of links) {
      if (sets.newerRules !== undefined) return undefined
      const { newest, newestFrom } = sets
      const read = readLink(link, { newest, newestFrom })
      if (read === 'known') continue
      if (read === otherValidators && sets.validatorPeers.provenFrom !== undefined) return undefined
      if (typeof read === 'string') return read
      const verified = verifier.verifyCertificateBy(read.finalization, newest)
      if (!verified.ok) return verified.detail
      sets.prove(read.from, read.set, read.time)
      mark('a node that was behind learned of later validators by their proofs')
      this.#finalization = { certificate: read.finalization, setHash: newest.set.hash }
      log.info({ from: read.from, number: read.set.number }, 'learned of a later validator set')
    }
    return undefined
  }
}

export type ReadLink = {
  readonly from: Height
  readonly set: ValidatorSet
  /** Time of the block before `from`. */
  readonly time: TimeMs
  readonly finalization: Parameters<Verifier['verifyCertificateBy']>[0]
}

/** Returns what a link claims, or why it is invalid. `known` means that this node has since learned the set from
 *  blocks. */
export function readLink(
  link: SetLink,
  { newest, newestFrom }: { readonly newest: Pick<SetRules, 'set'>; readonly newestFrom: Height },
): ReadLink | string {
  const [header, finalization] = [decodeHeader(link.header), decodeCertificate(link.finalization)]
  if (!header.ok) return header.reason
  if (!finalization.ok) return finalization.reason
  const { height, time, validatorsHash, nextValidatorsHash } = header.value
  // The newest set may have come from a forged link that dates it earlier than this one does.
  if (height < newestFrom || nextValidatorsHash === newest.set.hash) return 'known'
  if (validatorsHash !== newest.set.hash) return otherValidators
  const { value } = finalization
  const isOfHeader =
    value.kind === 'finalization' && value.height === height && value.blockId === sha256Hex(link.header)
  if (!isOfHeader) return 'its finalization is of another block'
  const set = decodeAnySet(link.set, sha256)
  if (!set.ok) return set.reason
  if (set.value.hash !== nextValidatorsHash) return 'its set is not the one that its header names'
  return { from: height + 1, set: set.value, time, finalization: value }
}
