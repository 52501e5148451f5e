// Parses untrusted trie proofs. Checks only their structure; `verify.ts` does the verification.
//
// The original DISEQ's parser is lenient: it accepts unknown fields, missing fields for null, and a list instead of an
// object. This one accepts only the canonical form, so a proof cannot carry unchecked data. Portable.

import {
  type AbsenceProof,
  type JsonBytes,
  type MerkleProof,
  PROOF_NODES_MAX,
  PROOF_TRIES_MAX,
  type ProofNode,
  type ProofStep,
} from './proof.ts'

type Reading<T> = { readonly ok: true; readonly proof: T } | { readonly ok: false; readonly reason: string }

/** Reads an inclusion proof from a parsed JSON value. Never throws; the reason is human-readable. */
export function readProofValue(value: unknown): Reading<MerkleProof> {
  return readingOf(() => ({ nodes: readSteps(fieldsOf(value, ['nodes'], 'the proof').nodes) }))
}

/** Like `readProofValue`, for an absence proof. */
export function readAbsenceProofValue(value: unknown): Reading<AbsenceProof> {
  return readingOf(() => {
    const names = isObject(value) && Object.hasOwn(value, 'earlier') ? ['earlier'] : []
    const { absent, key, nodes, earlier } = fieldsOf(value, ['absent', 'key', 'nodes', ...names], 'the proof')
    ensure(absent === true, 'absent must be true')
    const proof: AbsenceProof = { absent, key: readBytes(key, 'the key'), nodes: readSteps(nodes) }
    if (names.length === 0) return proof
    const isList = Array.isArray(earlier) && earlier.length > 0 && earlier.length < PROOF_TRIES_MAX
    ensure(isList, `earlier must be a list of 1 to ${PROOF_TRIES_MAX - 1} paths`)
    return { ...proof, earlier: Array.from(earlier, readSteps) }
  })
}

/** Reason why a value is not a proof. Thrown and caught inside this file. */
class Malformed extends Error {}

function ensure(condition: boolean, reason: string): asserts condition {
  if (!condition) throw new Malformed(reason)
}

function readingOf<T>(read: () => T): Reading<T> {
  try {
    return { ok: true, proof: read() }
  } catch (error) {
    if (error instanceof Malformed) return { ok: false, reason: error.message }
    throw error
  }
}

function readSteps(value: unknown): ProofStep[] {
  ensure(Array.isArray(value), 'nodes must be a list')
  ensure(value.length <= PROOF_NODES_MAX, `more than ${PROOF_NODES_MAX} nodes`)
  return Array.from(value, (pair: unknown, index) => {
    const where = `node ${index}`
    ensure(Array.isArray(pair) && pair.length === 2, `${where} is not a pair`)
    const [isRight, node]: unknown[] = pair
    ensure(typeof isRight === 'boolean', `the first item of ${where} is not a boolean`)
    return [isRight, readNode(node, where)]
  })
}

/** The fields of each kind of node. All hold bytes, and all but `key` may be null. */
const NODE_FIELDS = {
  Root: ['hash', 'left', 'right'],
  Branch: ['key', 'hash', 'left', 'right'],
  Leaf: ['prefix', 'key', 'hash', 'data'],
} as const

function readNode(value: unknown, where: string): ProofNode {
  const [kind] = isObject(value) ? Object.keys(value) : []
  ensure(
    kind === 'Root' || kind === 'Branch' || kind === 'Leaf',
    `${where} is neither Root nor Branch nor Leaf`,
  )
  const fields = fieldsOf(fieldsOf(value, [kind], where)[kind], NODE_FIELDS[kind], where)
  const node: Record<string, JsonBytes | null> = {}
  for (const name of NODE_FIELDS[kind]) {
    const bytes = fields[name]
    node[name] = bytes === null && name !== 'key' ? null : readBytes(bytes, `the ${name} of ${where}`)
  }
  // The cast is safe: the loop above has read and type-checked every field of this kind.
  return { [kind]: node } as unknown as ProofNode
}

type Fields = Readonly<Record<string, unknown>>

/** The value, if it is an object with exactly these fields. */
function fieldsOf(value: unknown, names: readonly string[], where: string): Fields {
  ensure(isObject(value), `${where} is not an object`)
  for (const name of names) ensure(Object.hasOwn(value, name), `${where} lacks ${name}`)
  ensure(Object.keys(value).length === names.length, `${where} has more fields than ${names.join(', ')}`)
  return value
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function readBytes(value: unknown, where: string): JsonBytes {
  // `every` skips the holes of a sparse array.
  ensure(Array.isArray(value) && [...value].every(isByte), `${where} is not a list of bytes`)
  return value
}

function isByte(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 255
}
