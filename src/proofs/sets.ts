// Light-client verification of validator set changes, each proven by the preceding set, and checkpoints as an
// alternative root of trust.
import {
  bytesToHex,
  decodeSet,
  maxSetBytes,
  maxSetLinks,
  setOfGenesis,
  toBase64,
} from '../core/codec/index.ts'
import type { BlockId, Hash, ValidatorSet } from '../core/types/index.ts'
import { hasNextSet } from './anchor.ts'
import { finalised, readHeader } from './final-header.ts'
import { decodedHeader } from './header.ts'
import { type CheckpointJson, checkpointType, proofTypes } from './formats.ts'
import { base64Of, fieldsOf, hexOf, integerOf, jsonOf, listOf } from './json.ts'
import { ensure, type Verdict, verdictOf } from './refusals.ts'
import {
  newestOf,
  setAt,
  type Trust,
  type TrustedBlock,
  type TrustedSet,
  trustedSet,
  withSets,
} from './trust.ts'

export interface ProvenSets {
  readonly kind: 'sets'
  /** The proven sets, oldest first. */
  readonly sets: readonly TrustedSet[]
  /** The original trust, extended with these sets. */
  readonly trust: Trust
}

/** Verifies the validator sets that followed the latest trusted one. `proof` may be text or parsed. The returned
 *  `trust` also verifies proofs at their heights. */
export function verifySets({
  trust,
  proof,
}: {
  readonly trust: Trust
  readonly proof: unknown
}): Verdict<ProvenSets> {
  return verdictOf(() => readSetChain(trust, jsonOf(proof)))
}

export function readSetChain(trust: Trust, value: unknown): ProvenSets {
  const fields = fieldsOf(value, ['type', 'links'], 'the proof')
  ensure(fields.type === proofTypes.sets, 'other-type')
  const known = followLinks(trust, listOf(fields.links, maxSetLinks, 'links'), 0)
  return { kind: 'sets', sets: known.sets.slice(trust.sets.length), trust: known }
}

/** Verifies the links and extends the trust with their sets. @param from links below this height are skipped. */
export function followLinks(trust: Trust, links: readonly unknown[], from: number): Trust {
  ensure(links.length > 0, 'malformed', 'links is empty')
  let known = trust
  for (const [index, link] of links.entries()) {
    const { header, finalization, set } = fieldsOf(link, ['header', 'finalization', 'set'], `links[${index}]`)
    if (decodedHeader(trust, header).header.height < from) continue
    const last = readHeader(known, header)
    const { height, validatorsHash, nextValidatorsHash } = last.header
    ensure(
      setAt(known, height) === newestOf(known) && height >= (trust.checkpoint?.height ?? 0),
      'other-validators',
      `links[${index}] is for an earlier set`,
    )
    ensure(validatorsHash !== nextValidatorsHash, 'other-set', `links[${index}] changes nothing`)
    const next = readSet(known, set, nextValidatorsHash)
    finalised(known, last, finalization)
    known = withSets(known, [...known.sets, trustedSet(known.genesis, height + 1, next)])
  }
  return known
}

/** Creates trust that starts at a checkpoint (text or parsed). The checkpoint is not verified, so take it only from a
 *  source that you would trust for the genesis file. */
export function trustCheckpoint({
  trust,
  checkpoint,
}: {
  readonly trust: Trust
  readonly checkpoint: unknown
}): Verdict<{ readonly trust: Trust }> {
  return verdictOf(() => {
    const names = ['type', 'genesis', 'height', 'id', 'time', 'from', 'set'] as const
    const fields = fieldsOf(jsonOf(checkpoint), names, 'the checkpoint')
    ensure(fields.type === checkpointType, 'other-type')
    const genesisHash = hexOf<Hash>(fields.genesis, 32, 'genesis')
    ensure(genesisHash === trust.genesis.hash, 'other-chain', `its genesis is ${genesisHash}`)
    const height = integerOf(fields.height, Number.MAX_SAFE_INTEGER, 'height')
    const time = integerOf(fields.time, Number.MAX_SAFE_INTEGER, 'time')
    const from = integerOf(fields.from, height + 1, 'from')
    const set = trustedSet(trust.genesis, from, readSet(trust, fields.set))
    const block = { height, id: hexOf<BlockId>(fields.id, 32, 'id'), time, genesisHash }
    return { trust: withSets({ ...trust, checkpoint: block }, [set]) }
  })
}

/** Creates a checkpoint at a verified block, to store or share.
 *  @throws RangeError if the block names a next validator set that `trust` lacks. */
export function checkpointAt(trust: Trust, trusted: TrustedBlock): CheckpointJson {
  const { height, id, time } = trusted
  const { from, set } = setAt(trust, height + 1) ?? newestOf(trust)
  if (!hasNextSet(trust, trusted))
    throw new RangeError(`the validator set after block ${height} is not known yet`)
  const block = { genesis: trust.genesis.hash, height, id, time }
  return { type: checkpointType, ...block, from, set: toBase64(set.bytes) }
}

/** @param expected the hash from a final header; absent for a checkpoint, whose set may be the genesis set. */
function readSet({ genesis, sha256 }: Trust, value: unknown, expected?: Hash): ValidatorSet {
  const bytes = base64Of(value, maxSetBytes, 'set')
  const hash = bytesToHex(sha256(bytes))
  ensure(expected === undefined || hash === expected, 'other-set')
  if (expected === undefined && hash === genesis.validatorsHash) return setOfGenesis(genesis)
  const decoded = decodeSet(bytes, sha256)
  ensure(decoded.ok, 'bad-set', decoded.ok ? undefined : decoded.reason)
  return decoded.value
}
