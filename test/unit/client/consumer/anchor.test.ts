// The rule of trust in the clients and both verifiers, against validators that have left.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VerifiedClient } from '../../../../src/client/index.ts'
import { LightClient } from '../../../../src/client/consumer/index.ts'
import { trustCheckpoint, verifyProof } from '../../../../src/proofs/index.ts'
import { fetchOf } from '../../../support/chain-node.ts'
import { HeaderChain } from '../../../support/chains/header-chain.ts'
import { HeaderNode } from '../../../support/chains/header-node.ts'
import { tempDir } from '../../../support/scope.ts'
import { trustOf } from '../../../support/set-changes.ts'

const replaced = (first: number) => ({ powers: { 0: 0, 1: 0, 2: 0, 3: 0, 4: 1, ...(first > 4 && { 5: 1 }) } })

function grown(height: number, changes: Record<number, object>): HeaderChain {
  const chain = new HeaderChain()
  while (chain.blocks.length < height) chain.add(changes[chain.blocks.length + 1])
  return chain
}

/** The genesis validators' last block is block 3. */
const real = (height: number) => grown(height, { 2: replaced(4) })

/** The real chain up to a height, continued by the genesis validators or by a set of their choice. */
function forged(height: number, changes = {}): HeaderChain {
  const chain = grown(height, changes)
  const own = chain.blocks.splice(0, height, ...real(height).blocks)
  chain.add()
  const { setChain } = HeaderChain.prototype
  return Object.assign(chain, {
    setChain: (after) => setChain.call({ blocks: own, setAt: (at) => chain.setAt(at) }, after),
  })
}

function optionsOf(...chains: HeaderChain[]) {
  const nodes = Object.fromEntries(chains.map((chain, at) => [`http://${at}.test`, new HeaderNode(chain)]))
  return { trust: trustOf(real(0).genesis), nodes: Object.keys(nodes), fetch: fetchOf(nodes) }
}

test('a light client that resumes from a tip, even one of 0.2.0, takes the next block only from the set that it names', async () => {
  for (const height of [3, 6]) {
    const first = new LightClient(optionsOf(real(height)))
    await first.nextHeaders()
    const { nextValidatorsHash: _, ...released } = first.tip
    for (const checkpoint of [first.tip, released])
      for (const forgery of [forged(height), forged(height, { 1: replaced(5) })]) {
        await assert.rejects(new LightClient({ ...optionsOf(forgery), checkpoint }).nextHeaders(), {
          code: 'bad-proof',
        })
        const light = new LightClient({ ...optionsOf(forgery, real(height + 1)), checkpoint })
        await light.nextHeaders()
        assert.equal(light.tip.id, real(height + 1).blocks[height].finalization.blockId)
      }
  }
})

test("a light client's checkpoint has the set that its tip names, or is not given", async () => {
  const light = new LightClient(optionsOf(real(3)))
  await light.nextHeaders()
  assert.deepEqual([light.checkpoint.height, light.checkpoint.from], [3, 4])
  const resumed = new LightClient({ ...optionsOf(real(3)), checkpoint: light.tip })
  assert.throws(() => resumed.checkpoint, /the validator set after block 3 is not known yet/)
  assert.deepEqual(await resumed.nextHeaders(), [])
  assert.deepEqual(resumed.checkpoint, light.checkpoint)
})

test('a client that has verified the last block of a set accepts no later block of that set', async () => {
  const chain = real(3)
  const client = new VerifiedClient(optionsOf(chain))
  await client.headers({ from: 3 })
  chain.blocks.push(forged(3).blocks[3])
  await assert.rejects(client.headers({ from: 4 }), { code: 'bad-proof' })
})

test('both verifiers hold a proof against the checkpoint, and say when nothing ties it', async (t) => {
  const chain = real(8)
  const light = new LightClient({ ...optionsOf(chain), pageBlocks: 6 })
  await light.nextHeaders()
  const folder = tempDir(t)
  const script = join(import.meta.dirname, '../../../../python/diseq_verify.py')
  const python = (...args) => spawnSync('python3', ['-B', script, ...args], { encoding: 'utf8' })
  let asSets: ReturnType<typeof python> | undefined
  const verdicts = (checkpoint, proof) => {
    const files = Object.entries({ genesis: chain.genesisJson, checkpoint, proof }).map(([name, value]) => {
      writeFileSync(join(folder, name), JSON.stringify(value))
      return join(folder, name)
    })
    const { stdout, stderr } = python(files[0], '--checkpoint', files[1], files[2])
    asSets ??= python(...files)
    assert.match(`${asSets.status} ${asSets.stderr}`, /^1 .*this is a checkpoint, which proves nothing/)
    const { trust } = trustCheckpoint({ trust: trustOf(chain.genesis), checkpoint })
    const ours = verifyProof({ trust, proof })
    const theirs = stdout === '' ? /refused: ([\w-]+)/.exec(stderr)[1] : JSON.parse(stdout).isUntied
    assert.equal(theirs, ours.ok ? ours.block.isUntied : ours.reason)
    return theirs
  }
  const other = { ...light.checkpoint, id: 'ab'.repeat(32) }
  assert.equal(verdicts(light.checkpoint, chain.message(5)), true)
  assert.equal(verdicts(light.checkpoint, chain.headers(4, 6)), undefined)
  assert.equal(verdicts(light.checkpoint, chain.message(3)), 'other-validators')
  assert.equal(verdicts(other, chain.headers(4, 8)), 'not-after-trusted')
  assert.equal(verdicts(other, chain.message(7)), 'not-after-trusted')
})

test('validators that have left cannot stop a light client with another block of their term', async () => {
  const other = real(3)
  const header = { ...other.blocks[2].header, view: 1 }
  other.blocks[2] = { header, finalization: other.finalize(header) }
  const failures: string[] = []
  const light = new LightClient({
    ...optionsOf(real(3), other),
    onFailure: (error) => failures.push(error.message),
  })
  await light.nextHeaders()
  await light.crossCheck()
  assert.deepEqual(failures, ['http://1.test has another history, signed by validators that have since left'])
})

test('a forged link that starts the real set early does not keep a resumed client from later sets', async () => {
  const chain = grown(12, { 4: replaced(4), 8: replaced(5) })
  const first = new LightClient({ ...optionsOf(chain), pageBlocks: 7 })
  await first.nextHeaders()
  const light = new LightClient({ ...optionsOf(grown(3, { 1: replaced(4) }), chain), checkpoint: first.tip })
  await light.nextHeaders()
  assert.equal(light.trust.sets[1]?.from, 3)
  assert.equal(light.tip.height, 12)
})
