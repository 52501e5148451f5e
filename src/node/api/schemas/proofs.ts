// Proof schemas for the OpenAPI document. docs/reference/proofs.md explains their meaning and verification.
import { hexHash, hexSignature, integer, listOf, objectOf, ref, type Schema, timeMs, u32 } from './shared.ts'

const base64 = { type: 'string', contentEncoding: 'base64' } as const
const headerBytes = {
  ...base64,
  description: 'An encoded header; its SHA-256 is the block id.',
} as const
const finalization = {
  ...base64,
  description: 'The encoded finalization of the (last) header.',
} as const
const messageBytes = { ...base64, description: 'An encoded message; its SHA-256 is its id.' } as const
const path = listOf(hexHash, {
  maxItems: 64,
  description: 'A Merkle audit path (RFC 9162), from the leaf up.',
})

export const positionsProof = objectOf({
  header: headerBytes,
  finalization,
  path: listOf(hexHash, {
    description: "One Merkle multiproof for the requested messages in the header's block.",
  }),
})

function typeOf(name: string): Schema {
  return { type: 'string', const: `diseq/1/${name}` }
}

const byteList = listOf({ type: 'integer', minimum: 0, maximum: 255 })
const trieNodes = listOf({
  type: 'array',
  description: 'false for left, true for right; and a Root, Branch or Leaf.',
  minItems: 2,
  maxItems: 2,
  prefixItems: [{ type: 'boolean' }, { type: 'object' }],
})
const merkleProof = {
  anyOf: [
    // This variant must come first: parsers that ignore unknown fields pick the first match, and the second variant
    // matches both forms.
    objectOf(
      {
        absent: { type: 'boolean', description: 'Always true.' },
        key: byteList,
        nodes: trieNodes,
        earlier: listOf(trieNodes),
      },
      { optional: ['earlier'] },
    ),
    objectOf({ nodes: trieNodes }),
  ],
  description: "A proof in the original DISEQ's format; with `absent`, an absence proof.",
}

const messages = listOf(objectOf({ index: u32, message: messageBytes }), { minItems: 1 })
const entries = {
  description:
    'A block `{height, time, messages}`, or a list of 2 to 16 such values, nested at most five deep.',
}
const present = objectOf(
  {
    position: { ...u32, description: "Index of the namespace's leaf." },
    messages,
    path,
  },
  { description: "All of the namespace's messages in the block." },
)
const neighbours = listOf(objectOf({ namespace: { type: 'string' }, count: u32, root: hexHash }), {
  maxItems: 2,
})
const absent = objectOf(
  {
    position: { ...u32, description: 'Index that its leaf would have.' },
    neighbours,
    path,
  },
  { description: 'The namespace is not in the block.' },
)

const summary = objectOf({
  level: { type: 'integer', minimum: 1, maximum: 5 },
  size: { ...u32, description: 'The number of rows in the table.' },
  root: hexHash,
  position: { ...u32, description: "Index of the summary's leaf in the next header." },
  path,
})
const jump = objectOf(
  {
    summary,
    position: { ...u32, description: "Index that the namespace's row has or would have." },
    path,
    entries,
    neighbours,
  },
  {
    optional: ['entries', 'neighbours'],
    description:
      'The blocks from this header up to, but excluding, the next. It has `entries` or `neighbours`.',
  },
)

const runLeaf = objectOf(
  { namespace: { type: 'string' }, count: u32, root: hexHash, messages, entries },
  {
    optional: ['count', 'root', 'messages', 'entries'],
    description:
      'A match has `messages` in a block and `entries` in a jump. Any other leaf has `count` and `root`.',
  },
)
const run = objectOf(
  { position: { ...u32, description: 'Index of the first leaf.' }, leaves: listOf(runLeaf), path },
  { description: 'The leaves that match one pattern, and their neighbors.' },
)
const selectionStep = objectOf(
  { summary, runs: listOf(run, { minItems: 1 }) },
  { optional: ['summary'], description: 'A block or, with `summary`, a jump.' },
)

const links = listOf(
  objectOf({
    header: headerBytes,
    finalization,
    set: {
      ...base64,
      description: 'The encoded validator set from the next height; its SHA-256 is `nextValidatorsHash`.',
    },
  }),
  { minItems: 1 },
)
const sets = {
  ...links,
  description: 'With sets=true: the validator set changes since genesis, if any.',
}

function namespaceProof(type: string, steps: readonly Schema[]): Schema {
  return objectOf(
    {
      type: typeOf(type),
      namespace: { type: 'string' },
      headers: listOf(headerBytes, { minItems: 1 }),
      finalization,
      blocks: listOf({ anyOf: steps }),
      sets,
    },
    { optional: ['sets'] },
  )
}

function keyProof(type: string): Schema {
  return objectOf(
    { type: typeOf(type), header: headerBytes, finalization, key: hexHash, proof: merkleProof, sets },
    { optional: ['sets'] },
  )
}

/** By name. */
export const proofSchemas = {
  TrieProof: keyProof('trie-proof'),
  TrieRangeProof: keyProof('trie-range-proof'),
  FinalityProof: objectOf(
    {
      type: typeOf('finality-proof'),
      header: headerBytes,
      finalization,
      message: messageBytes,
      index: u32,
      path,
      trie: ref('TrieProof'),
      sets,
    },
    { optional: ['trie', 'sets'] },
  ),
  NamespaceProof: namespaceProof('namespace-proof', [present, absent]),
  SpanProof: namespaceProof('span-proof', [jump, present, absent]),
  SelectionProof: objectOf(
    {
      type: typeOf('selection-proof'),
      namespaces: listOf({ type: 'string' }, { minItems: 1 }),
      headers: listOf(headerBytes, { minItems: 1 }),
      finalization,
      blocks: listOf(selectionStep),
      sets,
    },
    { optional: ['sets'] },
  ),
  HeaderChain: objectOf(
    {
      type: typeOf('header-chain'),
      headers: listOf(headerBytes, { minItems: 1 }),
      finalization,
      sets,
    },
    { optional: ['sets'] },
  ),
  SetChain: objectOf({
    type: typeOf('set-chain'),
    links,
  }),
  Receipt: objectOf(
    {
      type: typeOf('receipt'),
      node: hexHash,
      time: timeMs,
      finalHeight: integer,
      ids: listOf(hexHash),
      signature: hexSignature,
    },
    { description: "The node's signed acknowledgement that these messages are on its disk." },
  ),
} as const
