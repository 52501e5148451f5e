// Known answers for trie proofs and trie range proofs in protocol 3, on a chain with eras from genesis.
// `node test/support/vectors/forest-vectors.ts` writes test/vectors/forest.json.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { proofTypes, verifyProof } from '../../../src/proofs/index.ts'
import { keyOfData, type ProofStep } from '../../../src/core/trie/verify.ts'
import { aMessage } from '../chain-builder.ts'
import { provenChain } from '../proven-chain.ts'
import { type ProofVector, type ProofVectors, summaryOf } from './proof-vectors.ts'

export const forestVectorsPath = fileURLToPath(new URL('../../vectors/forest.json', import.meta.url))

type Path = readonly ProofStep[]

export async function makeForestVectors(): Promise<ProofVectors> {
  const eraBlocks = 8_192
  // Block h has the data `block h`, and a trie has two blocks.
  const { maker, trust, builder, genesisText } = await provenChain({
    chainId: 'forest',
    rules: { protocol: 3, eraBlocks },
    fullTrieLeaves: 2,
    validatorCount: 1,
  })
  const vectors: ProofVector[] = []
  const add = (valid: boolean, name: string, proof: unknown) => {
    const verdict = verifyProof({ trust, proof })
    assert.equal(verdict.ok, valid, name)
    const result = verdict.ok ? { proves: summaryOf(verdict) } : { refusal: verdict.reason }
    vectors.push({ name, proof, valid, ...result })
  }
  const keyOf = (text: string) => keyOfData(Buffer.from(text))
  const [present, absent] = [keyOf('block 3'), keyOf('never')]

  await builder.addBlocksUpTo(2)
  add(true, 'absence from a range, before a trie is closed', await maker.trie.range(absent, { from: 1 }))

  await builder.addBlocksUpTo(7)
  add(true, 'inclusion in a closed trie', await maker.trie.whole(present))
  add(true, 'inclusion in the open trie', await maker.trie.whole(keyOf('block 7')))
  add(true, 'inclusion in a range', await maker.trie.range(present, { from: 4 }))
  const later = await maker.trie.range(present, { from: 5 })
  assert(typeof later === 'object')
  add(true, 'absence of earlier data from a range up to the open trie', later)
  add(false, 'the same as absence from the whole chain', { ...later, type: proofTypes.trie })

  const whole = await maker.trie.whole(absent)
  assert(typeof whole === 'object' && 'absent' in whole.proof)
  add(true, 'absence from all four tries', whole)
  const { key, nodes: open, earlier: [first = [], second = [], third = []] = [] } = whole.proof
  const withPaths = (type: string, ...paths: Path[]) => {
    const earlier = paths.length > 1 ? { earlier: paths.slice(0, -1) } : {}
    return { ...whole, type, proof: { absent: true, key, nodes: paths.at(-1), ...earlier } }
  }
  const { trie, trieRange } = proofTypes
  add(false, 'absence without the open trie', withPaths(trie, first, second, third))
  add(false, 'absence without a trie in between', withPaths(trie, first, third, open))
  add(true, 'absence from two neighbours under different joins', withPaths(trieRange, second, third))
  add(false, 'a range with a gap', withPaths(trieRange, first, third))
  add(false, 'a range in reverse order', withPaths(trieRange, second, first))
  add(false, 'a range with a trie twice', withPaths(trieRange, second, second))
  add(false, 'a path that ends at a join', withPaths(trieRange, first.slice(0, 2)))
  add(false, 'a path that skips a join', withPaths(trieRange, first.toSpliced(1, 1)))
  const longer = first.map(([edge, node]): ProofStep => {
    const isHead = 'Branch' in node && node.Branch.key.length === 16
    return [edge, isHead ? { Branch: { ...node.Branch, key: node.Branch.key.with(15, 6) } } : node]
  })
  add(false, 'a head that claims more blocks', withPaths(trieRange, longer))
  const single = withPaths(trieRange, first)
  add(false, 'an empty list of earlier paths', { ...single, proof: { ...single.proof, earlier: [] } })

  while (builder.state.height <= eraBlocks) await builder.addBlock({ messages: [] })
  add(true, 'absence from the empty state of a new era', await maker.trie.range(present, { from: 1 }))
  await builder.addBlock({ messages: [aMessage('next era', { lastHeight: eraBlocks + 2 })] })
  add(true, 'absence from the single trie of a new era', await maker.trie.range(present, { from: 1 }))

  await builder.addBlock({ messages: [builder.evidenceMessage(0)] })
  await builder.addBlock({ messages: [] })
  add(true, 'a conviction changes set 0, because it has eras', await maker.sets(0))
  return {
    about:
      'Written by test/support/vectors/forest-vectors.ts; docs/reference/proofs.md says what a verifier checks.',
    genesis: JSON.parse(genesisText),
    genesisHash: trust.genesis.hash,
    vectors,
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { vectors, ...rest } = await makeForestVectors()
  const lines = vectors.map((vector) => JSON.stringify(vector)).join(',\n')
  writeFileSync(forestVectorsPath, `${JSON.stringify(rest).slice(0, -1)},"vectors":[\n${lines}\n]}\n`)
}
