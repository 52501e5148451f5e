// Peer selection on real connections (protocol C1 to C6): permissioned nodes, sentries, full nodes, DNS and IPv6.
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { describe, type TestContext, test } from 'node:test'
import { Accounts } from '../../src/state/accounts/index.ts'
import { peerIdOf } from '../../src/core/codec/index.ts'
import { createSigner, publicKeyOf } from '../../src/core/crypto/native/index.ts'
import { loadConfig } from '../../src/state/home/config.ts'
import { ValidatorSets } from '../../src/node/replica/validator-sets.ts'
import type { PeerId } from '../../src/core/types/index.ts'
import { closed } from '../support/accounts.ts'
import { fixedSets } from '../support/fixed-sets.ts'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aChain, seedOf } from '../unit/node/network/signed-frames.ts'
import { aNode, type TestNode } from './network-nodes.ts'

/** Nodes 0 and 1 are the validators. */
const chain = aChain({ count: 2 })
const idOf = (index: number) => peerIdOf(publicKeyOf(seedOf(index, 2)))

async function start(
  t: TestContext,
  index: number,
  options: Parameters<typeof aNode>[2] = {},
): Promise<TestNode> {
  const node = aNode(chain, index, { identitySeed: seedOf(index, 2), ...options })
  await node.network.start()
  defer(t, () => node.network.stop())
  return node
}

const addressesOf = (...nodes: TestNode[]) => nodes.flatMap(({ network }) => network.addresses())
const untilPeers = ({ network }: TestNode, indexes: readonly number[]) =>
  waitFor(
    `a node has exactly the peers ${indexes}`,
    () => `${network.chainPeers().sort()}` === `${indexes.map(idOf).sort()}`,
  )
const untilLogged = ({ handler }: TestNode, text: string) =>
  waitFor(`a node logs "${text}"`, () => handler.lines.some((line) => line.includes(text)))

/** Publishes small batches until one has arrived, because gossip drops them while its streams open. */
async function untilGossipReaches(from: TestNode, to: TestNode): Promise<void> {
  const author = createSigner(seedOf(99, 2))
  const sent = new Set<string>()
  await waitFor('a batch arrives', () => {
    const batch = chain.batch({ author, text: `${from.network.peerId} ${sent.size}` })
    sent.add(batch.id)
    from.network.publish({ kind: 'batch', batch })
    return to.handler.frames.some(({ frame }) => frame.kind === 'batch' && sent.has(frame.batch.id))
  })
}

describe('peer selection', { concurrency: true }, () => {
  test('a permissioned node exchanges nothing with an outsider, who is told why', async (t) => {
    const anna = await start(t, 0, { isPermissioned: true, allowlist: [idOf(2)] })
    const follower = await start(t, 2, { bootstrap: addressesOf(anna) })
    const outsider = await start(t, 3, { bootstrap: addressesOf(anna) })
    await untilLogged(outsider, `ask its operator to put ${idOf(3)} on the allowlist`)
    await untilGossipReaches(follower, anna)
    assert.deepEqual([outsider.handler.statuses.size, outsider.handler.frames.length], [0, 0])
    assert.deepEqual([...anna.handler.statuses.keys()], [idOf(2)])
    const { open } = anna.network.permissions() ?? {}
    assert.deepEqual(
      anna.network.refused().map(({ peer, host }) => [peer, host]),
      [[idOf(3), '127.0.0.1']],
    )
    assert.deepEqual(open, [idOf(2)], 'the follower is not permissioned')
    assert.equal(anna.handler.lines.filter((line) => line.includes('refused a peer')).length, 1)
  })

  test('followers become permissioned when their host does, even one whose address has no id', async (t) => {
    const accounts = new Accounts()
    const inheritance = { saved: false, save: () => undefined }
    const anna = await start(t, 0, { accounts, isPermissionedByAccounts: true, allowlist: [idOf(2)] })
    const relay = await start(t, 2, { inheritance, bootstrap: addressesOf(anna), allowlist: [idOf(3)] })
    const bare = addressesOf(relay).map((address) => address.replace(/\/p2p\/.*/, ''))
    const follower = await start(t, 3, { inheritance, bootstrap: bare, hasPex: false })
    const outsider = await start(t, 4, { bootstrap: addressesOf(follower), hasPex: false })
    await untilPeers(follower, [2, 4])
    accounts.replace(closed)
    await untilLogged(outsider, `ask its operator to put ${idOf(4)} on the allowlist`)
    await untilLogged(follower, 'list its followers, and each host that is not a validator')
    await untilPeers(follower, [])
    follower.network.updateAccess([idOf(2)])
    await untilGossipReaches(follower, anna)
  })

  test('a follower that has reopened is permissioned again once the last validator is', async (t) => {
    const accounts = new Accounts()
    const allowlist = [idOf(2)]
    const anna = await start(t, 0, { isPermissioned: true, allowlist })
    const ben = await start(t, 1, { accounts, isPermissionedByAccounts: true, allowlist })
    const inheritance = { saved: true, save: () => undefined }
    const follower = await start(t, 2, { inheritance, bootstrap: addressesOf(anna, ben) })
    await untilLogged(follower, 'admits any peer again')
    await untilPeers(ben, [2])
    accounts.replace(closed)
    await untilLogged(follower, 'this node is now permissioned')
  })

  test('a permissioned node dials a peer only while the validator set names it', async (t) => {
    const sets = fixedSets(chain.genesis)
    const newest = sets.validatorPeers.newest as Set<PeerId>
    const dora = await start(t, 2, { isPermissioned: true })
    const anna = await start(t, 0, { isPermissioned: true, sets, bootstrap: addressesOf(dora) })
    await untilLogged(anna, `to join through it, put ${idOf(2)} on the allowlist`)
    assert.equal(anna.network.counters().dials, undefined)
    newest.add(idOf(2))
    await untilGossipReaches(dora, anna)
    await waitFor('no peer is open', () => anna.network.permissions()?.open.length === 0)
    newest.delete(idOf(2))
    await waitFor('its own dial is refused', () => anna.network.refused()[0]?.peer === idOf(2))
    assert.deepEqual(anna.network.peers(), [])
  })

  test('a connected peer stops counting as a validator when its delegation expires', async (t) => {
    const sets = new ValidatorSets(chain.genesis)
    const anna = await start(t, 0, { sets })
    await start(t, 2, { bootstrap: addressesOf(anna) })
    await untilPeers(anna, [2])
    const validatorOfPeer = () => anna.network.peers()[0]?.validator
    sets.addDelegation(idOf(2), { validator: 1, until: Date.now() + 500 })
    assert.equal(validatorOfPeer(), 1)
    await waitFor('the delegation expires', () => validatorOfPeer() === undefined)
    await untilPeers(anna, [2])
  })

  test('a validator behind a sentry gets gossip through it, and nobody learns its address', async (t) => {
    const ben = await start(t, 1)
    const anna = await start(t, 0, { hasPex: false })
    // The sentry is even configured with the address.
    const sentry = await start(t, 2, {
      privatePeerIds: [idOf(0)],
      persistentPeers: addressesOf(anna),
      bootstrap: addressesOf(ben),
    })
    const follower = await start(t, 3, { bootstrap: addressesOf(sentry) })
    await untilPeers(follower, [1, 2])
    await untilPeers(ben, [2, 3])
    await untilGossipReaches(follower, anna)
    await untilGossipReaches(anna, ben)
    assert.deepEqual(sentry.network.peers().find(({ peer }) => peer === idOf(0))?.addresses, [])
    assert.deepEqual(anna.network.chainPeers(), [idOf(2)])
    await Promise.all([ben, follower].map(({ network }) => network.stop()))
    for (const { handler } of [ben, follower]) {
      assert.ok(handler.saved.length > 0)
      assert.ok(handler.saved.every(({ peer }) => peer !== idOf(0)))
    }
  })

  test('a node without peer exchange does not tell its own address either', async (t) => {
    const sentry = await start(t, 2)
    const anna = await start(t, 0, { hasPex: false, persistentPeers: addressesOf(sentry) })
    await start(t, 3, { bootstrap: addressesOf(sentry) })
    await untilGossipReaches(anna, sentry)
    await waitFor(
      'the sentry has asked both for peers twice',
      () => (sentry.network.counters().requests_out_peers ?? 0) >= 4,
    )
    await sentry.network.stop()
    assert.deepEqual(
      sentry.handler.saved.map(({ peer }) => peer),
      [idOf(3)],
    )
  })

  test('a full bootstrap peer names other peers to a new node, and keeps its old and listed ones', async (t) => {
    const anna = await start(t, 0)
    const full = await start(t, 2, {
      bootstrap: addressesOf(anna),
      allowlist: [idOf(5)],
      settings: { maxPeers: 1 },
    })
    const first = await start(t, 3, { bootstrap: addressesOf(full), hasPex: false })
    await untilPeers(full, [0, 3])
    const listed = await start(t, 5, { bootstrap: addressesOf(full), hasPex: false })
    const second = await start(t, 4, { bootstrap: addressesOf(full) })
    await untilLogged(full, 'maxPeers is reached')
    await untilPeers(second, [0])
    await untilPeers(full, [0, 3, 5])
    for (const { network } of [first, listed]) assert.equal(network.counters().dials, 1)
  })

  test('a listed peer is served while the budgets for untrusted peers are used up', async (t) => {
    const settings = { untrustedCpuPercent: 1e-6, untrustedMessagesPerSecond: 1 }
    // A validator limits the time of untrusted peers only while it reaches a quorum.
    const sets = fixedSets(aChain({ count: 1 }).genesis)
    const anna = await start(t, 0, { allowlist: [idOf(3)], settings, sets })
    await start(t, 2, { bootstrap: addressesOf(anna) })
    await waitFor('the untrusted peer has to wait', () => anna.network.counters().peers_throttled)
    const sentry = await start(t, 3, { bootstrap: addressesOf(anna), hasPex: false })
    await untilGossipReaches(sentry, anna)
    // More than the burst of the message budget.
    const author = createSigner(seedOf(99, 2))
    const batches = ['a', 'b', 'c'].map((text) => chain.batch({ author, text, messageCount: 6_000 }))
    for (const batch of batches) sentry.network.publish({ kind: 'batch', batch })
    const arrived = () =>
      anna.handler.frames.flatMap(({ frame }) => (frame.kind === 'batch' ? [frame.batch.id] : []))
    await waitFor('all its batches have arrived', () => batches.every(({ id }) => arrived().includes(id)))
    assert.equal(anna.network.counters().ignored_deferred, undefined)
  })

  test('a dnsaddr leads to all the peers in its records, and a name without any is reported', async (t) => {
    const peers = [await start(t, 0, { hasPex: false }), await start(t, 1, { hasPex: false })]
    const [one, other] = addressesOf(...peers)
    const zone: Record<string, string[][]> = {
      '_dnsaddr.seed.test': [
        ['v=spf1'],
        ['dnsaddr=/nonsense'],
        ['dnsaddr=', `${one}`],
        ['dnsaddr=/dnsaddr/more.test'],
      ],
      '_dnsaddr.more.test': [[`dnsaddr=${other}`], ['dnsaddr=/dnsaddr/seed.test']],
    }
    t.mock.method(
      dns,
      'resolveTxt',
      async (name: string) => zone[name] ?? Promise.reject({ code: 'ENOTFOUND' }),
    )
    const flags = { bootstrap: '/dnsaddr/typo.test /dnsaddr/seed.test' }
    const follower = await start(t, 2, { bootstrap: loadConfig({ home: 'none', flags, env: {} }).bootstrap })
    await untilPeers(follower, [0, 1])
    await untilLogged(follower, '/dnsaddr/typo.test')
  })

  test('a peer that was dialled by name has the scope of its IP address', async (t) => {
    // Ben dials no follower, so the follower has to accept his loopback address from Anna.
    const ben = await start(t, 1, { settings: { wantedPeers: 0 } })
    const anna = await start(t, 0, { bootstrap: addressesOf(ben) })
    await untilPeers(anna, [1])
    // No IP literal, so it counts as a public name, but the system resolves it to loopback without asking DNS.
    const bootstrap = addressesOf(anna).map((address) => address.replace('/ip4/127.0.0.1', '/dns4/127.1'))
    await untilPeers(await start(t, 2, { bootstrap }), [0, 1])
  })

  const hasIpv6 = Object.values(networkInterfaces())
    .flat()
    .some((each) => each?.address === '::1')
  test('nodes find each other over IPv6', { skip: !hasIpv6 && 'this machine has no IPv6' }, async (t) => {
    const listen = ['/ip6/::1/tcp/0']
    const bootstrap = addressesOf(await start(t, 0, { listen }))
    await start(t, 1, { listen, bootstrap })
    await untilPeers(await start(t, 2, { listen, bootstrap }), [0, 1])
  })
})
