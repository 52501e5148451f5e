// Verifies the positions of several messages in one block, by their ids (`POST /v1/messages/proofs`).
import { hexToBytes, isHexOf } from '../core/codec/index.ts'
import { verifyMerkleLeaves } from '../core/sequencing/merkle.ts'
import type { Height } from '../core/types/index.ts'
import { verdictOn } from './carried-sets.ts'
import { type FinalBlockHeader, finalised, readHeader } from './final-header.ts'
import { maxPath } from './finality.ts'
import type { FinalHeaderJson } from './formats.ts'
import { decodedHeader } from './header.ts'
import { fieldsOf, hasField, hexOf, listOf, u32Of } from './json.ts'
import { ensure, type Verdict, verdictOf } from './refusals.ts'
import type { Trust } from './trust.ts'

export interface PositionsProofJson extends FinalHeaderJson {
  /** One Merkle multiproof under `sequenceRoot`. */
  readonly path: readonly string[]
}

interface ClaimedPosition {
  readonly id: string
  readonly height: Height
  readonly index: number
}

/** Verifies that every message is final at its position. `positions` must be all those for which the proof was made, in
 *  any order and with any repeats. Checks at most a quorum of signatures, and never throws on JSON input. */
export function verifyPositions({
  trust,
  proof,
  positions,
}: {
  readonly trust: Trust
  readonly proof: unknown
  readonly positions: readonly ClaimedPosition[]
}): Verdict<{ readonly block: FinalBlockHeader }> {
  return verdictOn(trust, proof, (known, value) => {
    const fields = fieldsOf(value, ['header', 'finalization', 'path'], 'the proof')
    const proven = readHeader(known, fields.header)
    const { height, sequenceRoot, messageCount } = proven.header
    const leaves = leavesOf(positions, height)
    const path = listOf(fields.path, maxPath * leaves.length, 'path')
    const areThere = verifyMerkleLeaves({
      root: hexToBytes(sequenceRoot),
      leaves: leaves.map(({ id }) => hexToBytes(id)),
      indexes: leaves.map(({ index }) => index),
      size: messageCount,
      path: path.map((node) => hexToBytes(hexOf(node, 32, 'a hash of path'))),
      sha256: known.sha256,
    })
    ensure(areThere, 'not-in-sequence')
    return { block: finalised(known, proven, fields.finalization) }
  })
}

/** The height that a proof claims, unverified; undefined if it has no header of this chain. */
export function heightOfPositionsProof(trust: Trust, proof: unknown): Height | undefined {
  if (!hasField(proof, 'header')) return undefined
  const read = verdictOf(() => decodedHeader(trust, (proof as { readonly header: unknown }).header))
  return read.ok ? read.header.height : undefined
}

/** The distinct positions, by ascending index. */
function leavesOf(positions: readonly ClaimedPosition[], height: Height): ClaimedPosition[] {
  for (const position of positions) {
    ensure(isHexOf(position?.id, 32), 'malformed', 'an id is not 32 bytes of lower-case hex')
    u32Of(position.index, 'index')
    ensure(position.height === height, 'not-in-sequence', `the proof is for block ${height}`)
  }
  const sorted = positions.toSorted((a, b) => a.index - b.index)
  return sorted.filter(({ id, index }, at) => {
    const previous = sorted[at - 1]
    if (previous?.index !== index) return true
    ensure(previous.id === id, 'not-in-sequence', `two messages claim index ${index}`)
    return false
  })
}
