// The Python verifier agrees with ours on proofs under a forest of tries, with every choice of paths.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { dataKey, type Trust, verifyProof } from '../../../src/proofs/index.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { provenChain } from '../../support/proven-chain.ts'
import { lacksPython, pythonVectorRunner } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'

interface Proof {
  readonly proof: { readonly nodes: readonly unknown[]; readonly earlier?: readonly (readonly unknown[])[] }
}

/** The proof with every subset of its paths, with them reversed, and with its last path cut short, as both types. */
function variantsOf(whole: Proof): object[] {
  const { nodes, earlier = [], ...rest } = whole.proof
  const paths = [...earlier, nodes]
  const choices = [
    ...Array.from({ length: 2 ** paths.length - 1 }, (_, at) =>
      paths.filter((_, bit) => ((at + 1) >> bit) & 1),
    ),
    paths.toReversed(),
    [...paths, nodes],
    ...nodes.map((_, length) => [nodes.slice(0, length)]),
  ]
  return choices.flatMap((chosen) => {
    const proof = {
      ...rest,
      nodes: chosen.at(-1),
      ...(chosen.length > 1 ? { earlier: chosen.slice(0, -1) } : {}),
    }
    return ['trie-proof', 'trie-range-proof'].map((type) => ({ ...whole, type: `diseq/1/${type}`, proof }))
  })
}

function vectorOf(trust: Trust, proof: object, at: number): object {
  const verdict = verifyProof({ trust, proof })
  if (!verdict.ok) return { name: `${at}`, proof, valid: false, refusal: verdict.reason }
  assert(verdict.kind === 'trie' || verdict.kind === 'trieRange')
  const { height, stateHeight } = verdict.block.header
  const data = verdict.data === undefined ? null : Buffer.from(verdict.data).toString('hex')
  const range = verdict.kind === 'trie' ? { height, stateHeight } : { from: verdict.from, to: verdict.to }
  return { name: `${at}`, proof, valid: true, proves: { key: verdict.key, data, ...range } }
}

test('the Python verifier agrees on proofs under a forest', { skip: lacksPython() }, async (t) => {
  const chain = await provenChain({
    rules: { protocol: 3, eraBlocks: 8_192 },
    fullTrieLeaves: 3,
    validatorCount: 1,
  })
  await chain.builder.addBlocksUpTo(14)
  const client = new Client({ nodes: ['http://a'], fetch: fetchOf({ 'http://a': new ChainNode(chain) }) })
  const proofs: object[] = []
  for (const text of ['never', 'block 2', 'block 14'])
    for (const height of [2, 4, 14])
      proofs.push(...variantsOf((await client.trieProof(dataKey(Buffer.from(text)), { height })) as Proof))
  const { trust, genesisText } = chain
  const vectors = proofs.map((proof, at) => vectorOf(trust, proof, at))
  const file = join(tempDir(t), 'vectors.json')
  writeFileSync(
    file,
    JSON.stringify({ genesis: JSON.parse(genesisText), genesisHash: trust.genesis.hash, vectors }),
  )
  const { status, stdout, stderr } = spawnSync('python3', [pythonVectorRunner, '--vectors', file], {
    encoding: 'utf8',
  })
  assert.equal(status, 0, stdout + stderr)
  assert.match(stdout, /^\d{3} vectors, 0 wrong/)
})
