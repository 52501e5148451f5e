// Validator set transitions (protocol §3.8). Nodes with the same final blocks derive the same sets.
import { makeSet, type Sha256 } from '../codec/index.ts'
import type { Height, SequencedMessage, ValidatorIndex, ValidatorSet } from '../types/index.ts'
import { setChangeOfMessage, validatorsNamespace } from './reserved.ts'

/** Derives the validator set for height h+2 from block h and the set for h+1. Returns `current` itself if nothing
 *  changes.
 *  @param height h.
 *  @param current the set for h+1.
 *  @param messages block h's messages, with at most one change request, which must be valid.
 *  @param convicted all validators with evidence of double-signing against them in blocks up to h. */
export function nextSet({
  height,
  current,
  messages,
  convicted,
  sha256,
}: {
  readonly height: Height
  readonly current: ValidatorSet
  readonly messages: readonly Pick<SequencedMessage, 'message'>[]
  readonly convicted: Iterable<ValidatorIndex>
  readonly sha256: Sha256
}): ValidatorSet {
  const request = requestIn(messages)
  // Until the first change request, the genesis set stays as it is, except on a chain with eras. There every
  // set lists the convicted validators, because a node that joins by state sync has no other source for them.
  if (request === undefined && current.number === 0 && current.eraBlocks === 0) return current
  const indexes = [...convicted].sort((a, b) => a - b)
  if (request === undefined) {
    if (indexes.length === current.convicted.length) return current
    return makeSet({ ...current, convicted: indexes }, sha256)
  }
  const { number, protocol, eraBlocks, limits, validators } = request
  const isFirst = current.eraBlocks === 0 && eraBlocks > 0
  const firstEra = isFirst ? height + 2 + eraBlocks : current.firstEra
  return makeSet({ number, protocol, firstEra, eraBlocks, limits, validators, convicted: indexes }, sha256)
}

function requestIn(messages: readonly Pick<SequencedMessage, 'message'>[]) {
  for (const { message } of messages) {
    if (message.namespace !== validatorsNamespace) continue
    const change = setChangeOfMessage(message)
    if (change.ok) return change.value.request
  }
  return undefined
}
