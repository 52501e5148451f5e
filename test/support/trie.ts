// The trie in single steps, as tests use it: they have keys and texts where a node has paths and groups.

import { parseStrictJson } from '../../src/core/codec/index.ts'
import { firstDifferenceAt } from '../../src/core/trie/encoding.ts'
import {
  absenceOf,
  checkAbsence,
  checkInclusion,
  inclusionOf,
  insertGroup,
  type LeafDataSource,
  LeafGroup,
  pathTo,
  rootToJson,
  type StateTrie,
  type StoredTrie,
  type TriePages,
  type TrieRoot,
} from '../../src/core/trie/index.ts'
import { readAbsenceProofValue, readProofValue } from '../../src/core/trie/proof-reader.ts'

/** Reads a text as `diseq/verify` does, or a parsed value. */
function fromJson<T>(input: unknown, read: (value: unknown) => T) {
  const json = typeof input === 'string' ? parseStrictJson(input) : { ok: true as const, value: input }
  return json.ok ? read(json.value) : json
}

export const parseProofJson = (input: unknown) => fromJson(input, readProofValue)
export const parseAbsenceProofJson = (input: unknown) => fromJson(input, readAbsenceProofValue)

export const firstDifference = (a: Uint8Array, b: Uint8Array) => firstDifferenceAt(a, 0, b, 0)

export const insertLeaves = (root: TrieRoot, leaves: Parameters<typeof LeafGroup.of>[0], pages: TriePages) =>
  insertGroup(root, LeafGroup.of(leaves), pages)

export const proveInclusion = (root: TrieRoot, key: Uint8Array, pages: TriePages, dataOf: LeafDataSource) =>
  inclusionOf(pathTo(root, key, pages), key, dataOf)

export const proveAbsence = (root: TrieRoot, key: Uint8Array, pages: TriePages, dataOf: LeafDataSource) =>
  absenceOf([pathTo(root, key, pages)], key, dataOf)

/** The path to a key in a state with a single trie. */
export const pathIn = async (trie: StateTrie, key: Uint8Array, height: number) =>
  (await trie.search(key, height, { pathsMax: 1 }))?.paths[0]

export const rootAt = (trie: StoredTrie, height: number, key: Uint8Array) => trie.past.at(height, key, trie)

export const rootToJsonText = (root: Parameters<typeof rootToJson>[0]) => JSON.stringify(rootToJson(root))

/** `proof`: a JSON text or a parsed value. */
type Unparsed<T> = Omit<T, 'proof'> & { readonly proof: unknown }

export function verifyInclusion({ proof, ...claim }: Unparsed<Parameters<typeof checkInclusion>[0]>) {
  const reading = parseProofJson(proof)
  return reading.ok ? checkInclusion({ ...claim, proof: reading.proof }) : { ok: false, reason: 'malformed' }
}

export function verifyAbsence({ proof, ...claim }: Unparsed<Parameters<typeof checkAbsence>[0]>) {
  const reading = parseAbsenceProofJson(proof)
  return reading.ok ? checkAbsence({ ...claim, proof: reading.proof }) : { ok: false, reason: 'malformed' }
}
