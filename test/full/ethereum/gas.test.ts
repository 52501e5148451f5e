// The gas in docs/reference/contracts.md is that of the contract: whole transactions with their data, in a local EVM.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { encodeAttesters, encodeHeader, encodeRange, hexToBytes } from '../../../src/core/codec/index.ts'
import { keccak256 } from '../../../src/core/crypto/portable/ethereum.ts'
import { inOrder, TestAttesters, wordOf } from '../../support/ethereum/attesters.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { Evm } from '../../support/ethereum/evm.ts'
import { idsOf, provenChain, there } from '../../support/proven-chain.ts'

const page = readFileSync(new URL('../../../docs/reference/contracts.md', import.meta.url), 'utf8')

test('the page has the gas of every call', async (t) => {
  const chain = await provenChain()
  const { builder, maker } = chain
  const messages = Array.from({ length: 2_100 }, (_, at) => aMessage(String(at).padEnd(200, '.')))
  await builder.addBlock({ messages })
  const { block } = await builder.readFinal(1)
  const header = encodeHeader(block.header)
  const proof = there(await maker.finality(there((await idsOf(chain, 1))[1_000])))
  const evm = await Evm.create()
  const rows = new Map<string, number[]>()
  for (const count of [4, 20, 100, 256]) {
    const seeds = Array.from({ length: 2 * count }, (_, at) => Buffer.alloc(32, `seed ${at} `))
    const attesters = new TestAttesters(builder.genesis, seeds)
    const threshold = count - Math.floor((count - 1) / 3)
    const listOf = (height: number, from: number) =>
      encodeAttesters(
        { height, threshold },
        attesters.signers.slice(from, from + count).map(({ address }) => ({ address, power: 1 })),
      )
    const all = [...seeds.keys()].slice(0, count)
    const by = all.slice(0, threshold)
    const signatures = inOrder(attesters.sign('block', hexToBytes(block.id), { by }))
    const contract = await evm.deploy('DiseqLightClient', wordOf(builder.genesis.hash), listOf(0, 0))
    const next = listOf(1, count)
    const change = inOrder(attesters.sign('attesters', keccak256(next), { by }))
    const path = { words: proof.path.map(hexToBytes) }
    const message = Buffer.from(proof.message, 'base64')
    const ask = (bytes: Uint8Array) =>
      contract.call('finalMessage', header, message, proof.index, path, bytes)
    const inbox = await evm.deploy('OrderedInbox', contract.word, Buffer.from('rollup'), 1)
    const accept = (from: number) => {
      const root = block.header.sequenceRoot
      const range = encodeRange({ namespace: 'rollup', from, to: from + 99, count: 2_100, root })
      return inbox.call('accept', range, inOrder(attesters.sign('batch', range, { by })))
    }
    await accept(1)
    const outcomes = {
      "an inbox's accept, from the second on": await accept(101),
      finalMessage: await ask(signatures),
      'finalMessage, all signatures': await ask(
        inOrder(attesters.sign('block', hexToBytes(block.id), { by: all })),
      ),
      record: await contract.call('record', header, signatures),
      'finalMessage, recorded': await ask(new Uint8Array(0)),
      'changeAttesters, all of them new': await contract.call('changeAttesters', next, change),
      creation: { gas: contract.gas, error: undefined },
    }
    const replays = {
      'accept, if another relayer was first': await accept(101),
      'changeAttesters, if another relayer was first': await contract.call('changeAttesters', next, change),
    }
    assert.deepEqual(
      Object.values(replays).map(({ error }) => error),
      ['Gap', 'NotNewer'],
    )
    for (const [name, { error }] of Object.entries(outcomes)) assert.equal(error, undefined, name)
    for (const [name, { gas }] of Object.entries({ ...outcomes, ...replays })) {
      rows.set(name, [...(rows.get(name) ?? []), gas])
    }
  }
  const { address } = there(new TestAttesters(builder.genesis, [Buffer.alloc(32, 1)]).signers[0])
  const list = encodeAttesters({ height: 0, threshold: 1 }, [{ address, power: 1 }])
  const deploy = async (on: Evm) =>
    (await on.deploy('DiseqLightClient', wordOf(builder.genesis.hash), list)).gas
  const factor = Math.round((await deploy(await Evm.create('amsterdam'))) / (await deploy(evm)))
  assert.ok(page.includes(`deployment costs ${factor} times as much`), `${factor} times`)
  for (const [name, gas] of rows) t.diagnostic(`${name}: ${gas.join(', ')}`)
  const lacking = [...rows].map(([name, gas]) => {
    const rounded = gas.map((each) => (Math.round(each / 1_000) * 1_000).toLocaleString('en-US'))
    return `| ${name} | ${rounded.join(' | ')} |`
  })
  assert.deepEqual(
    lacking.filter((row) => !page.includes(row)),
    [],
  )
})
