import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddressBook } from '../../../../../src/node/network/peers/address-book.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const chain = aChain({ count: 7 })
const ids = chain.genesis.validators.map(({ peerId }) => peerId).sort()
const [a, b, self, c, outsider, ...moreOutsiders] = ids as [PeerId, PeerId, PeerId, PeerId, PeerId, PeerId]
const nobody: ReadonlySet<PeerId> = new Set()
const address = (port: number) => `/ip4/10.0.0.1/tcp/${port}`
/** A dial of the peer at its first address. */
const at = (peer: PeerId) => ({ key: peer, address: address(1) })

function aBook({
  wantedPeers = 2,
  validators = [a, b, self, c],
  listed = [] as PeerId[],
  allows = (_: PeerId) => true,
} = {}) {
  const clock = { ms: 0 }
  const book = new AddressBook({
    self,
    isValidator: (peer) => validators.includes(peer),
    access: { allows, listed: new Set(listed) },
    redialMinMs: 300,
    redialMaxMs: 10_000,
    wantedPeers,
    now: () => clock.ms,
    random: () => 1,
  })
  const duePeers = (connected = nobody) => book.takeDue(connected).map(({ peer }) => peer)
  /** Addresses at which the book has a peer dialled next; every dial fails. */
  const places = (count: number) =>
    Array.from({ length: count }, () => {
      let due = book.takeDue(nobody)
      while (due.length === 0) {
        clock.ms += 100
        due = book.takeDue(nobody)
      }
      for (const target of due) book.dialled(target, 'failed')
      return due[0]?.address
    })
  return { book, clock, duePeers, places }
}

test('dials a validator as soon as an address of it is known, once at a time', () => {
  const { book, duePeers } = aBook()
  assert.deepEqual(duePeers(), [])
  book.learn(c, [address(1)], 'pex')
  assert.deepEqual(duePeers(), [c])
  assert.deepEqual(duePeers(), [], 'it is being dialled')
})

test('lets the validator with the smaller id dial first', () => {
  const { book, clock, duePeers } = aBook()
  book.learn(a, [address(1)], 'pex')
  assert.deepEqual(duePeers(), [])
  clock.ms = 700
  assert.deepEqual(duePeers(), [a])
})

test('redials a validator for ever, with pauses from 0.3 s that double up to 5 s', () => {
  const { book, clock, duePeers } = aBook()
  book.learn(c, [address(1)], 'pex')
  const pauses: number[] = []
  let failedAt = 0
  for (let attempt = 0; attempt < 60; attempt++) {
    while (duePeers().length === 0) clock.ms += 10
    if (attempt > 0) pauses.push(clock.ms - failedAt)
    failedAt = clock.ms
    book.dialled(at(c), 'failed')
  }
  assert.deepEqual(pauses.slice(0, 7), [300, 600, 1_200, 2_400, 4_800, 5_000, 5_000])
  assert.equal(pauses.at(-1), 5_000)
})

test('dials soon again when a connection is lost', () => {
  const { book, clock, duePeers } = aBook()
  book.learn(c, [address(1)], 'pex')
  duePeers()
  book.dialled(at(c), { peer: c, address: address(1) })
  assert.deepEqual(duePeers(new Set([c])), [])
  book.lost(c)
  assert.deepEqual(duePeers(), [])
  clock.ms += 300
  assert.deepEqual(duePeers(), [c])
})

test('leaves a peer alone that was cut off', () => {
  const { book, clock, duePeers } = aBook()
  book.learn(c, [address(1)], 'itself')
  book.rest(c, 5_000)
  clock.ms = 4_999
  assert.deepEqual(duePeers(), [])
  clock.ms = 5_000
  assert.deepEqual(duePeers(), [c])
})

test('dials untrusted peers only while peers are wanted, and evicts those that never answer', () => {
  const { book, clock, duePeers } = aBook({ wantedPeers: 1 })
  book.learn(outsider, [address(1)], 'pex')
  assert.deepEqual(duePeers(new Set([a])), [])
  for (let attempt = 0; attempt < 8; attempt++) {
    clock.ms += 10_000
    assert.deepEqual(duePeers(), [outsider])
    book.dialled(at(outsider), 'failed')
  }
  clock.ms += 10_000
  assert.deepEqual(duePeers(), [])
  assert.deepEqual(book.known(), [])
})

test('dials a bootstrap address without an id, for ever, and learns who is there', () => {
  const { book, clock, duePeers } = aBook()
  book.addBootstrap({ address: address(1) })
  for (let attempt = 0; attempt < 20; attempt++) {
    clock.ms += 10_000
    const [target] = book.takeDue(nobody)
    assert.deepEqual(target?.address, address(1))
    book.dialled({ key: address(1), address: address(1) }, 'failed')
  }
  clock.ms += 10_000
  book.takeDue(nobody)
  book.dialled({ key: address(1), address: address(1) }, { peer: outsider, address: address(1) })
  assert.deepEqual(book.known(), [{ peer: outsider, addresses: [address(1)] }])
  assert.deepEqual(duePeers(new Set([outsider])), [])
  book.lost(outsider)
  clock.ms += 10_000
  assert.deepEqual(duePeers(new Set([a, b])), [outsider], 'permanent though no more peers are wanted')
})

test('keeps sure addresses whatever others claim, and few of either', () => {
  const { book } = aBook()
  book.learn(c, [address(1)], 'itself')
  for (let port = 100; port < 150; port++) book.learn(c, [address(port)], 'pex')
  assert.equal(book.addressesOf(c).length, 5)
  assert.equal(book.addressesOf(c)[0], address(1))
  assert.deepEqual(book.reliable(), [{ peer: c, addresses: [address(1)] }])
})

test('takes no address of oneself, of another peer, or that nobody can dial', () => {
  const { book } = aBook()
  const refused = [
    `${address(1)}/p2p/${a}`,
    '/ip4/0.0.0.0/tcp/1',
    '/ip4/10.0.0.1/udp/1/quic-v1',
    '/ip4/10.0.0.1/tcp/0',
    '/ip4/10.0.0.1/tcp/1/ws',
    '/unix/tmp/x',
    'nonsense',
    `/dns4/${'x'.repeat(300)}/tcp/1`,
  ]
  assert.equal(book.learn(c, refused, 'itself'), false)
  assert.equal(book.learn(self, [address(1)], 'itself'), false)
  assert.equal(book.learn(c, ['/dns4/seed.example/tcp/9080'], 'itself'), true)
  assert.equal(book.learn(c, ['/dns4/seed.example/tcp/9080'], 'itself'), false, 'nothing new')
})

test('never grows beyond its bound, and keeps validators and bootstrap peers in it', () => {
  const { book } = aBook()
  book.learn(c, [address(1)], 'pex')
  book.addBootstrap({ address: address(2), peer: outsider })
  const many = aChain({ count: 120 }).genesis.validators.map(({ peerId }) => peerId)
  const suffixed = many.flatMap((id) =>
    Array.from({ length: 10 }, (_, index) => `${id.slice(0, -1)}${'123456789A'[index]}` as PeerId),
  )
  for (const id of suffixed) book.learn(id, [address(3)], 'pex')
  assert.equal(book.known().length, 1_000)
  assert.ok([c, outsider].every((id) => book.known().some(({ peer }) => peer === id)))
})

test('lists validators first', () => {
  const { book } = aBook()
  for (const peer of [outsider, ...moreOutsiders, c]) book.learn(peer, [address(1)], 'itself')
  assert.equal(book.known()[0]?.peer, c)
})

test('an address that dialled well or was configured stays first, whatever the peer and others name later', () => {
  const { book, places } = aBook()
  book.addBootstrap({ address: address(1), peer: c })
  const [target] = book.takeDue(nobody)
  assert.ok(target)
  book.dialled(target, { peer: c, address: address(2) })
  const bridges = [11, 12, 13, 14, 15, 16, 17, 18].map((port) => address(port))
  book.learn(c, bridges, 'itself')
  for (let port = 100; port < 200; port++) book.learn(c, [address(port)], 'pex')
  book.lost(c)
  assert.deepEqual(places(3), [address(2), address(1), address(11)])
})

test('every address of a peer gets its turn before it rests, and then the best one again', () => {
  const { book, clock, places } = aBook()
  book.learn(c, [address(1), address(2), address(3)], 'itself')
  book.learn(c, [address(4)], 'pex')
  assert.deepEqual(places(4), [1, 2, 3, 4].map(address))
  assert.equal(clock.ms, 0, 'without a pause')
  assert.deepEqual(places(1), [address(1)])
  assert.equal(clock.ms, 300)
})

test('addresses from others displace only earlier ones from others that failed', () => {
  const { book, places } = aBook()
  const said = [1, 2, 3, 4].map(address)
  book.learn(c, said, 'pex')
  book.learn(c, [address(5)], 'pex')
  assert.deepEqual(book.addressesOf(c), said)
  places(1)
  book.learn(c, [address(5), address(6)], 'pex')
  assert.deepEqual(book.addressesOf(c), [2, 3, 4, 5].map(address))
})

test('a live validator is tried soon, however many are dead', () => {
  const validators = aChain({ count: 300 }).genesis.validators.map(({ peerId }) => peerId)
  const { book, clock } = aBook({ validators })
  const live = validators[299] as PeerId
  for (const peer of validators) book.learn(peer, [address(1)], 'pex')
  let waitedMs = 0
  for (let round = 0; round < 20; round++) {
    // All that are dialled swallow packets for four seconds; the live one was away at first too.
    const due = book.takeDue(nobody)
    assert.ok(due.length <= 100)
    waitedMs = due.some(({ peer }) => peer === live) ? 0 : waitedMs + 4_000
    assert.ok(waitedMs <= 12_000, `${waitedMs} ms`)
    clock.ms += 4_000
    for (const target of due) book.dialled(target, 'failed')
  }
})

test('peers that others fabricated evict none that is better known', () => {
  const { book } = aBook()
  book.learn(outsider, [address(1)], 'itself')
  const many = aChain({ count: 120 }).genesis.validators.map(({ peerId }) => peerId)
  for (const id of many)
    for (const end of '123456789A') book.learn(`${id.slice(0, -1)}${end}` as PeerId, [address(3)], 'pex')
  assert.deepEqual(book.addressesOf(outsider), [address(1)])
})

test('an untrusted peer being dialled counts towards the wanted peers', () => {
  const { book, duePeers } = aBook({ wantedPeers: 1 })
  for (const peer of [outsider, ...moreOutsiders]) book.learn(peer, [address(1)], 'pex')
  assert.equal(duePeers().length, 1)
  assert.equal(duePeers().length, 0)
})

test('the loss of a connection does not end the rest of a peer that was disconnected on purpose', () => {
  const { book, clock, duePeers } = aBook()
  book.learn(c, [address(1)], 'itself')
  book.rest(c, 60_000)
  book.lost(c)
  clock.ms = 59_999
  assert.deepEqual(duePeers(), [])
  clock.ms = 60_000
  assert.deepEqual(duePeers(), [c])
})

test('keeps the address of a peer that is not allowed, and dials it once it is', () => {
  let isAllowed = false
  const { book, clock, duePeers } = aBook({ allows: () => isAllowed })
  book.learn(outsider, [address(1)], 'pex')
  clock.ms += 3_600_000
  assert.deepEqual(duePeers(), [])
  isAllowed = true
  assert.deepEqual(duePeers(), [outsider])
})

test('dials a listed peer for ever, even when no more peers are wanted', () => {
  const { book, places } = aBook({ wantedPeers: 0, listed: [outsider] })
  book.learn(outsider, [address(1)], 'itself')
  assert.equal(places(20).at(-1), address(1))
})

test('a peer that keeps refusing is dialled at most 15 times a minute, and rarely by a follower with other peers', () => {
  const dialsInMinute = (connected: ReadonlySet<PeerId>, validators: PeerId[]) => {
    const { book, clock } = aBook({ validators })
    book.learn(c, [address(1)], 'itself')
    let dials = 0
    for (; clock.ms < 60_000; clock.ms += 100)
      for (const target of book.takeDue(connected)) {
        dials += 1
        book.dialled(target, { peer: c, address: address(1) })
        book.refused(c)
      }
    return dials
  }
  const others = new Set([a, b, outsider, ...moreOutsiders])
  assert.deepEqual(
    [dialsInMinute(nobody, [c]), dialsInMinute(others, [self, c]), dialsInMinute(others, [c])],
    [11, 11, 3],
  )
})

test('a follower needs no bootstrap peer while it has enough others and a validator among them', () => {
  const isNeeded = (others: PeerId[], options: Parameters<typeof aBook>[0]) => {
    const { book, duePeers } = aBook(options)
    book.addBootstrap({ address: address(1), peer: outsider })
    const isDue = duePeers(new Set(others)).length > 0
    assert.equal(book.isSpare(outsider, new Set(others)), !isDue)
    return isDue
  }
  assert.equal(isNeeded([a, b], { validators: [a] }), false)
  assert.equal(isNeeded([a], { validators: [a] }), true)
  assert.equal(isNeeded([b, c], { validators: [a] }), true)
  assert.equal(isNeeded([a, b], { validators: [a, self] }), true)
  assert.equal(isNeeded([a, b], { validators: [a], listed: [outsider] }), true)
})
