// Verifies a link: a set's last header with its finalization, and the next set (protocol §3.8). A valid link shows only
// that a quorum of the first set signed it. What that is worth depends on the set, and is up to the caller.
import { decodeAnySet, decodeCertificate, decodeHeader, rulesOfSet } from '../../../core/codec/index.ts'
import { sha256, sha256Hex } from '../../../core/crypto/native/index.ts'
import type {
  BlockId,
  FaultModel,
  Finalization,
  Hash,
  Height,
  SetLink,
  TimeMs,
  ValidatorSet,
} from '../../../core/types/index.ts'
import type { Verifier } from '../ports.ts'
import { accepted, invalid, type Judged, unrelated } from './facts.ts'

/** A set, and a height from which it is in force. */
export interface SetFrom {
  readonly from: Height
  readonly set: ValidatorSet
}

/** A set and its first height, according to a link. */
export interface LinkedSet extends SetFrom {
  /** The block before `from`, and the set that signed it. */
  readonly last: { readonly blockId: BlockId; readonly time: TimeMs; readonly setHash: Hash }
  readonly finalization: Finalization
}

/** A chain of links that grows by one link at a time. */
export interface LinkFollower<Value> {
  /** The next link's block is above this height; undefined if no link is wanted. */
  readonly linksAfter: Height | undefined
  follow(link: SetLink): Judged<Value>
}

export interface LinkRules {
  readonly faultModel: FaultModel
  readonly verifier: Pick<Verifier, 'verifyCertificateBy'>
}

/** Accepts a link by which `previous` hands over to another set. */
export function verifyLink(link: SetLink, previous: SetFrom, rules: LinkRules): Judged<LinkedSet> {
  const [header, certificate] = [decodeHeader(link.header), decodeCertificate(link.finalization)]
  if (!header.ok) return invalid(header.reason)
  if (!certificate.ok) return invalid(certificate.reason)
  const { height, time, validatorsHash, nextValidatorsHash } = header.value
  const isHandover = validatorsHash === previous.set.hash && nextValidatorsHash !== validatorsHash
  if (height < previous.from || !isHandover) return unrelated
  const blockId = sha256Hex(link.header) as string as BlockId
  const finalization = certificate.value
  if (
    finalization.kind !== 'finalization' ||
    finalization.height !== height ||
    finalization.blockId !== blockId
  )
    return invalid('its finalization is of another block')
  const set = decodeAnySet(link.set, sha256)
  if (!set.ok) return invalid(set.reason)
  if (set.value.hash !== nextValidatorsHash) return invalid('its set is not the one that its header names')
  const verified = rules.verifier.verifyCertificateBy(
    finalization,
    rulesOfSet(previous.set, rules.faultModel),
  )
  if (!verified.ok) return invalid(verified.detail)
  const last = { blockId, time, setHash: validatorsHash }
  return accepted({ from: height + 1, set: set.value, last, finalization })
}
