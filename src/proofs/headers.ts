// Verifies header chains, which continue from a trusted block, and fork proofs, which show two conflicting final
// headers.
import type { ValidatorIndex } from '../core/types/index.ts'
import {
  requireRange,
  type FinalBlockHeader,
  finalised,
  type RangeClaim,
  readFinalHeader,
  readUnlinkedHeaders,
  requireLinked,
} from './final-header.ts'
import type { ProvenHeader } from './header.ts'
import { verdictOn } from './carried-sets.ts'
import { proofTypes } from './formats.ts'
import { fieldsOf } from './json.ts'
import { ensure, type Verdict } from './refusals.ts'
import type { Trust } from './trust.ts'

export interface ProvenHeaders {
  readonly kind: 'headers'
  /** Headers of consecutive heights, all final by the finalization of the last. */
  readonly headers: readonly ProvenHeader[]
  readonly block: FinalBlockHeader
}

export interface ProvenFork {
  readonly kind: 'fork'
  readonly first: FinalBlockHeader
  readonly second: FinalBlockHeader
  /** Validators that signed both. If the views differ, other validators may have misbehaved in between. */
  readonly signersOfBoth: readonly ValidatorIndex[]
}

/** Verifies a chain of consecutive final headers (text or parsed). If a range or `trusted` is given, they must cover
 *  exactly those heights and continue from that block. */
export function verifyHeaders({
  trust,
  proof,
  ...range
}: RangeClaim & {
  readonly trust: Trust
  readonly proof: unknown
}): Verdict<ProvenHeaders> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readHeaderChain(known, value)
    requireRange(proven.headers, range)
    return proven
  })
}

/** Verifies evidence of a fork (text or parsed): two final blocks at one height. */
export function verifyFork({
  trust,
  proof,
}: {
  readonly trust: Trust
  readonly proof: unknown
}): Verdict<ProvenFork> {
  return verdictOn(trust, proof, readFork)
}

export function readHeaderChain(trust: Trust, value: unknown): ProvenHeaders {
  const fields = fieldsOf(value, ['type', 'headers', 'finalization'], 'the proof')
  ensure(fields.type === proofTypes.headers, 'other-type')
  const headers = readUnlinkedHeaders(trust, fields.headers)
  requireLinked(trust, headers)
  const last = headers.at(-1) ?? headers[0]
  return { kind: 'headers', headers, block: finalised(trust, last, fields.finalization) }
}

export function readFork(trust: Trust, value: unknown): ProvenFork {
  const fields = fieldsOf(value, ['type', 'first', 'second'], 'the proof')
  ensure(fields.type === proofTypes.fork, 'other-type')
  const first = readFinalHeader(trust, fields.first, 'first')
  const second = readFinalHeader(trust, fields.second, 'second')
  ensure(first.header.height === second.header.height, 'two-heights')
  ensure(first.id !== second.id, 'same-block')
  const signers = new Set(second.finality.signers)
  return {
    kind: 'fork',
    first,
    second,
    signersOfBoth: first.finality.signers.filter((validator) => signers.has(validator)),
  }
}
