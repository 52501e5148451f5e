// The contract on a local EVM, against blocks and proofs that the project's own code makes.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { compiledContracts } from '../../../scripts/make-contracts.mjs'
import { encodeAttesters, encodeHeader, hexToBytes } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { keccak256 } from '../../../src/core/crypto/portable/ethereum.ts'
import { encodeValues } from '../../../src/client/ethereum/calldata.ts'
import { sequencePath, sequenceRoot, verifySequencePath } from '../../../src/core/sequencing/roots.ts'
import type { FaultModel, Hash, MessageId } from '../../../src/core/types/index.ts'
import { inOrder, TestAttesters, wordOf } from '../../support/ethereum/attesters.ts'
import { artifactOf, type Contract, creationOf, Evm } from '../../support/ethereum/evm.ts'
import { powerChange } from '../../support/power-change.ts'
import { chainOf, idsOf, type ProvenChain, there } from '../../support/proven-chain.ts'

const evm = await Evm.create()
const chain = await chainOf([['a', 'b', undefined, 'a', 'a', 'b', 'c'], ['b'], [], ['a', 'a']], {
  validatorCount: 7,
})
const { genesis } = chain.builder
const attesters = new TestAttesters(
  genesis,
  chain.builder.keys.map(({ votingSeed }) => votingSeed),
)
const list = attesters.listOf(chain.builder.state.set, 0)
const nothing = new Uint8Array(0)
/** Five of seven, the threshold. */
const quorum = [0, 2, 3, 5, 6]

const made = (first = list) => evm.deploy('DiseqLightClient', wordOf(genesis.hash), first)
const client = await made()

interface Parts {
  readonly header: Uint8Array
  readonly message: Uint8Array
  readonly index: number
  readonly path: readonly Uint8Array[]
}

async function headerAt(height: number, { builder }: ProvenChain = chain) {
  const { block } = await builder.readFinal(height)
  return { header: encodeHeader(block.header), id: hexToBytes(block.id) }
}

async function partsOf(height: number, index: number): Promise<Parts> {
  const proof = there(await chain.maker.finality(there((await idsOf(chain, height))[index])))
  const { header, message } = proof
  return {
    header: Buffer.from(header, 'base64'),
    message: Buffer.from(message, 'base64'),
    index: proof.index,
    path: proof.path.map(hexToBytes),
  }
}

function ask(contract: Contract, { header, message, index, path }: Parts, signatures: Uint8Array) {
  return contract.call('finalMessage', header, message, index, { words: path }, signatures)
}

const { header, id } = await headerAt(1)
const signed = (by: readonly number[]) => attesters.sign('block', id, { by })
const good = inOrder(signed(quorum))
const recordError = async (signatures: Uint8Array, bytes = header) =>
  (await client.call('finalBlock', bytes, signatures)).error

test('the package has the code of the sources', () => {
  for (const [name, text] of compiledContracts()) {
    const path = new URL(`../../../contracts/${name}`, import.meta.url)
    assert.equal(readFileSync(path, 'utf8'), text, `${name}: run "npm run contracts"`)
  }
})

test('every message of a block is final, with its place, namespace and data', async () => {
  const namespaces = ['a', 'b', '', 'a', 'a', 'b', 'c']
  const ids = await idsOf(chain, 1)
  for (const [index, messageId] of ids.entries()) {
    const parts = await partsOf(1, index)
    const { error, returned } = await ask(client, parts, good)
    assert.equal(error, undefined)
    // The struct: id, height, index, and where namespace and data stand.
    const word = (at: number) => Buffer.from(returned.subarray(32 + 32 * at, 64 + 32 * at))
    assert.equal(word(0).toString('hex'), messageId)
    assert.deepEqual(
      [word(1), word(2)].map((each) => each.readUInt32BE(28)),
      [1, index],
    )
    const bytesAt = (place: number) => {
      const start = 32 + word(place).readUInt32BE(28)
      const size = Buffer.from(returned).readUInt32BE(start + 28)
      return Buffer.from(returned.subarray(start + 32, start + 32 + size)).toString()
    }
    assert(namespaces.includes(bytesAt(3)))
    assert.match(bytesAt(4), /^block 1 message \d$/)
  }
})

test('fewer than a quorum, an outsider, or one validator twice are not enough', async () => {
  const four = signed(quorum.slice(1))
  const outsider = new TestAttesters(genesis, [new Uint8Array(32)]).sign('block', id, { by: [0] })
  assert.equal(await recordError(nothing), 'NoQuorum')
  assert.equal(await recordError(inOrder(four)), 'NoQuorum')
  assert.equal(await recordError(inOrder([...four, ...outsider])), 'NoQuorum')
  assert.equal(await recordError(inOrder([...four, there(four[0])])), 'NotAscending')
  assert.equal(await recordError(inOrder([...signed(quorum), ...outsider])), undefined)
})

test('signatures that are cut, out of order or of zeros are refused', async () => {
  const swapped = Buffer.concat([good.subarray(64, 128), good.subarray(0, 64), good.subarray(128)])
  assert.equal(await recordError(good.subarray(0, -1)), 'Malformed')
  assert.equal(await recordError(swapped), 'NotAscending')
  assert.equal(await recordError(Buffer.concat([new Uint8Array(64), good])), 'NotAscending')
})

test("a signature's twin with a high s never counts", async () => {
  const signature = there(signed([0])[0]).signature
  const order = secp256k1.Point.Fn.ORDER
  const low = BigInt(`0x${Buffer.from(signature.subarray(32)).toString('hex')}`) & ((1n << 255n) - 1n)
  const withS = (s: bigint) =>
    Buffer.concat([signature.subarray(0, 32), Buffer.from(s.toString(16).padStart(64, '0'), 'hex')])
  // Its highest bit stands for the parity here, so the contract reads another s.
  const twin = withS(order - low)
  const rest = signed(quorum.slice(1))
  const bytes = inOrder(rest)
  for (const wrong of [
    Buffer.concat([twin, bytes]),
    Buffer.concat([bytes, twin]),
    Buffer.concat([twin, good]),
  ])
    assert.match((await recordError(wrong)) ?? '', /^(NoQuorum|NotAscending|HighS)$/)
  assert.equal(await recordError(Buffer.concat([withS(order / 2n + 1n), good])), 'HighS')
})

test('signatures for another chain, or another kind of statement, do not count', async () => {
  const other = '11'.repeat(32) as Hash
  const wrong = [
    attesters.sign('block', id, { by: quorum, genesisHash: other }),
    attesters.sign('attesters', id, { by: quorum }),
    attesters.sign('batch', id, { by: quorum }),
  ]
  // The contract recovers unknown addresses from them, in any order.
  for (const each of wrong)
    assert.match((await recordError(inOrder(each))) ?? '', /^(NoQuorum|NotAscending)$/)
})

test('a header with one bit changed, or cut short, is another block', async () => {
  for (const at of [0, 1, 2, 3, 10, 200, header.length - 1]) {
    const changed = header.slice()
    changed[at] = there(changed[at]) ^ 1
    assert.match((await recordError(good, changed)) ?? '', /^(NoQuorum|NotAscending)$/)
  }
  for (const cut of [header.subarray(0, -1), header.subarray(0, 2), nothing])
    assert.match((await recordError(good, cut)) ?? '', /^(NoQuorum|NotAscending)$/)
})

test('what a quorum signed, but is no header of version 1, is malformed', async () => {
  const second = header.slice()
  second[1] = 2
  for (const bytes of [second, header.subarray(0, -1), Buffer.concat([header, Buffer.of(0)]), nothing]) {
    const signatures = inOrder(attesters.sign('block', sha256(bytes), { by: quorum }))
    assert.equal(await recordError(signatures, bytes), 'Malformed')
  }
})

test('a wrong path, place or message is not in the sequence', async () => {
  const parts = await partsOf(1, 3)
  const { path } = parts
  const wrong: readonly Partial<Parts>[] = [
    { path: path.slice(1) },
    { path: path.slice(0, -1) },
    { path: [...path, there(path[0])] },
    { path: [...path].reverse() },
    { index: 2 },
    { index: 7 },
    { index: 2 ** 32 - 1 },
    { message: (await partsOf(1, 4)).message },
    { message: nothing },
  ]
  for (const part of wrong)
    assert.equal((await ask(client, { ...parts, ...part }, good)).error, 'NotInSequence')
})

test('a node of the tree is no message', async () => {
  const ids = (await idsOf(chain, 1)).map(hexToBytes)
  const leaf = (at: number) => sha256(Buffer.concat([Uint8Array.of(0), there(ids[at])]))
  const node = Buffer.concat([Uint8Array.of(1), leaf(0), leaf(1)])
  const parts = await partsOf(1, 0)
  const framed = Buffer.concat([Uint8Array.of(0, 0, 0, 0, 7, 0, 0, 0, node.length), node])
  for (const message of [node, framed]) {
    const { error } = await ask(client, { ...parts, message, path: parts.path.slice(1) }, good)
    assert.equal(error, 'NotInSequence')
  }
})

test('paths are judged as by the project, for trees of up to 12 leaves', async () => {
  const ids = Array.from({ length: 12 }, (_, at) => {
    return Buffer.from(sha256(Uint8Array.of(at))).toString('hex') as MessageId
  })
  for (let size = 1; size <= ids.length; size += 1) {
    const leaves = ids.slice(0, size)
    const root = sequenceRoot(leaves, sha256)
    for (const [index, messageId] of leaves.entries()) {
      const path = sequencePath(leaves, index, sha256)
      const other = (index * 7 + size) % 13
      for (const [count, place] of [
        [size, index],
        [size, other],
        [other, index],
      ] as const) {
        const expected = verifySequencePath({ root, messageId, index: place, count, path, sha256 })
        const words = { words: path.map(hexToBytes) }
        const { returned } = await client.call('isLeaf', wordOf(root), count, wordOf(messageId), place, words)
        assert.equal(returned[31] === 1, expected, `leaf ${index} of ${size} as ${place} of ${count}`)
      }
    }
  }
})

test('a recorded block needs no signatures, and only that one', async () => {
  const recorder = await made()
  const parts = await partsOf(1, 5)
  assert.equal((await ask(recorder, parts, nothing)).error, 'NoQuorum')
  assert.equal((await recorder.call('record', header, good)).error, undefined)
  assert.equal((await ask(recorder, parts, nothing)).error, undefined)
  assert.equal((await ask(recorder, await partsOf(2, 0), nothing)).error, 'NoQuorum')
  assert.equal((await ask(recorder, parts, good.subarray(64))).error, 'NoQuorum', 'wrong ones are refused')
})

test('the contract follows a signed change of the list, and the old ones count no more', async () => {
  const changing = await chainOf([['a']], { validatorCount: 7 })
  const { builder } = changing
  const contract = await made()
  // Two leave and one gets more power, in force two blocks later.
  await builder.addBlock({ messages: [powerChange(builder, [0, 0, 1, 1, 1, 1, 4])] })
  await builder.addBlock()
  await builder.addBlock()
  const { height, set } = builder.state
  const next = attesters.listOf(set, height)
  const change = inOrder(attesters.sign('attesters', keccak256(next), { by: quorum }))
  assert.equal((await contract.call('changeAttesters', next, change.subarray(64))).error, 'NoQuorum')
  assert.equal((await contract.call('changeAttesters', next, change)).error, undefined)
  assert(Buffer.from((await contract.call('attesters')).returned).includes(next))

  const newest = await headerAt(height, changing)
  const by = (places: readonly number[]) => inOrder(attesters.sign('block', newest.id, { by: places }))
  assert.equal((await contract.call('finalBlock', newest.header, by([0, 1, 2, 3, 4]))).error, 'NoQuorum')
  assert.equal((await contract.call('finalBlock', newest.header, by([4, 5, 6]))).error, undefined)
  const back = inOrder(attesters.sign('attesters', keccak256(list), { by: [0, 1, 2, 3, 4, 5, 6] }))
  for (const [old, signatures] of [
    [list, back],
    [next, change],
  ] as const)
    assert.equal((await contract.call('changeAttesters', old, signatures)).error, 'NotNewer')
})

test('each recorded block and each list leaves an event', async () => {
  const contract = await made()
  assert.deepEqual((await contract.call('record', header, good)).events, [encodeValues(1, { word: id })])
  const next = attesters.listOf(chain.builder.state.set, 3)
  const change = inOrder(attesters.sign('attesters', keccak256(next), { by: quorum }))
  assert.deepEqual((await contract.call('changeAttesters', next, change)).events, [encodeValues(3, next)])
})

test('a contract that began with a false list shows it for ever', async () => {
  const thief = new TestAttesters(genesis, [new Uint8Array(32).fill(9)])
  const address = there(thief.signers[0]).address
  const falseList = encodeAttesters({ height: 0, threshold: 1 }, [{ address, power: 1 }])
  const contract = await made(falseList)
  const next = attesters.listOf(chain.builder.state.set, 1)
  const change = inOrder(thief.sign('attesters', keccak256(next), { by: [0] }))
  assert.equal((await contract.call('changeAttesters', next, change)).error, undefined)
  assert(Buffer.from((await contract.call('attesters')).returned).includes(next))
  assert(Buffer.from((await contract.call('firstAttesters')).returned).includes(falseList))
})

test('a list that allows two separate quorums, or has an address twice, is refused', async () => {
  const named = attesters.signers.map(({ address }) => ({ address, power: 1 }))
  const artifact = artifactOf('DiseqLightClient')
  const errorOf = async (first: Uint8Array) =>
    (await evm.send(artifact, creationOf(artifact, wordOf(genesis.hash), first))).error
  const withThreshold = (threshold: number) => encodeAttesters({ height: 1, threshold }, named)
  assert.equal(await errorOf(withThreshold(4)), undefined)
  for (const threshold of [0, 3, 8]) assert.equal(await errorOf(withThreshold(threshold)), 'NoMajority')
  assert.equal(await errorOf(Buffer.concat([list.subarray(0, 44), list.subarray(16)])), 'NotAscending')
  for (const cut of [list.subarray(0, -1), list.subarray(0, 15), nothing])
    assert.equal(await errorOf(cut), 'Malformed')
})

test('unequal powers decide, to the last signer, in every fault model', async () => {
  const seeds = chain.builder.keys.slice(0, 4).map(({ votingSeed }) => votingSeed)
  const models: [FaultModel, number[], number[]][] = [
    // Powers 1, 2, 3 and 5: a quorum is 8 of 11, or 6 of them where nobody lies; 9 in the synchronous model.
    ['byzantine', [2, 3], [1, 3]],
    ['crash', [0, 3], [3]],
    ['synchronous', [0, 2, 3], [2, 3]],
  ]
  for (const [faultModel, enough, tooFew] of models) {
    const { builder } = await chainOf([['a']], { powers: [1, 2, 3, 5], faultModel })
    const own = new TestAttesters(builder.genesis, seeds)
    const contract = await evm.deploy(
      'DiseqLightClient',
      wordOf(builder.genesis.hash),
      own.listOf(builder.state.set, 0),
    )
    const { block } = await builder.readFinal(1)
    const errorBy = async (by: readonly number[]) => {
      const signatures = inOrder(own.sign('block', hexToBytes(block.id), { by }))
      return (await contract.call('finalBlock', encodeHeader(block.header), signatures)).error
    }
    assert.equal(await errorBy(enough), undefined, faultModel)
    assert.equal(await errorBy(tooFew), 'NoQuorum', faultModel)
  }
})

test('signatures of 256 validators fit a call', async () => {
  const seeds = Array.from({ length: 256 }, (_, at) => new Uint8Array(32).fill(at))
  const own = new TestAttesters(genesis, seeds)
  const all = own.signers.map(({ address }) => ({ address, power: 1 }))
  const contract = await made(encodeAttesters({ height: 0, threshold: 171 }, all))
  const by = (count: number) => inOrder(own.sign('block', id, { by: [...seeds.keys()].slice(0, count) }))
  assert.equal((await contract.call('finalBlock', header, by(170))).error, 'NoQuorum')
  const { error, gas } = await contract.call('finalBlock', header, by(171))
  assert.equal(error, undefined)
  assert(gas < 1_000_000, `${gas} gas`)
})
