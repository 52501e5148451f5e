// A closed node whose validators have all changed, on real connections (protocol C2).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain } from '../unit/node/network/signed-frames.ts'
import { aNode, type TestNode } from './network-nodes.ts'

const chain = aChain({ count: 4 })

test('a closed node without a quorum meets the unknown peers at its bootstrap addresses, and no others', async (t) => {
  const start = async ({ network }: TestNode) => {
    await network.start()
    defer(t, () => network.stop())
    return network
  }
  const unknown = (byte: number, bootstrap: string[] = []) =>
    start(aNode(chain, byte, { identitySeed: new Uint8Array(32).fill(byte), hasPex: false, bootstrap }))
  const [expelled, rotated, joined] = await Promise.all([unknown(101), unknown(102), unknown(103)])
  const [anna, , , dan] = chain.genesis.validators.map(({ peerId }) => peerId)
  const bootstrap = [
    expelled.addresses()[0].replace(expelled.peerId, dan),
    rotated.addresses()[0].replace(rotated.peerId, anna).replace('ip4/127.0.0.1', 'dns4/localhost'),
    joined.addresses()[0].replace(/\/p2p.*/, ''),
  ]
  const node = aNode(chain, 1, { isPermissioned: true, isClosed: true, bootstrap, denylist: [dan] })
  const ben = await start(node)
  const outsider = await unknown(104, ben.addresses())
  const expected = [rotated.peerId, joined.peerId].sort()
  await waitFor('it has met both', () => expected.every((peer) => ben.chainPeers().includes(peer)))
  assert.deepEqual(ben.chainPeers().sort(), expected)
  const { unconfirmed } = ben.permissions()
  assert.deepEqual(unconfirmed.toSorted(), expected)
  assert.deepEqual(
    ben.refused().map(({ peer }) => peer),
    [outsider.peerId],
  )

  node.handler.lastBlockTime = () => Date.now()
  await waitFor('a new block shows that they are no validators', () => ben.chainPeers().length === 0)
})
