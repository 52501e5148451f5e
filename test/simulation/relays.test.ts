// The liveness rule in sparse graphs: scripted cuts, after which gossip brings nothing that was lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { forGoodMs } from '../../src/simulation/scenario.ts'
import { crash, passes, sent } from './scripted.ts'

/** Every validator has done its startup check (D6) by then, even behind a relay. */
const readyMs = 63_000
const cutAtMs = readyMs + 1_037

const both = ([a, b], atMs, forMs) =>
  [
    [a, b],
    [b, a],
  ].map(([from, to]) => ({ kind: 'one-way-cut', from: [from], to: [to], atMs, forMs }))

/** Cuts a link while clients send, and returns how long after its return the last block was final at node 0. */
async function recoveryMs({ validators, links, cut, cutMs = 5_000, clients, fromMs = readyMs, faults = [] }) {
  const healMs = cutAtMs + cutMs
  const submissions = Array.from({ length: Math.floor((healMs - fromMs) / 100) }, (_, at) =>
    sent(fromMs + 100 * at, clients[at % clients.length]),
  )
  const script = {
    powers: Array(validators).fill(1),
    observers: Math.max(...links.flat()) + 1 - validators,
    links,
    faults: [...faults, ...both(cut, cutAtMs, cutMs)],
    submissions,
    healMs,
    settleMs: 60_000,
  }
  let lastMs = 0
  await passes(script, {
    onFinal: (node, atMs) => {
      if (node === 0) lastMs = atMs
    },
  })
  assert.ok(lastMs > healMs, 'the cut held up no message')
  return lastMs - healMs
}

const linksOf = (text) => text.split(' ').map((link) => link.split('-').map(Number))
const sentries = { validators: 2, links: linksOf('0-2 1-3 2-3'), cut: [2, 3] }
const spokes = (hub, first) => Array.from({ length: 9 }, (_, at) => [hub, first + at])

const cases = {
  'between the sentries of two sites': {
    validators: 4,
    links: linksOf('0-4 1-4 2-5 3-5 4-5'),
    cut: [4, 5],
    clients: [0, 1, 2, 3],
  },
  'that leaves hundreds of batches behind each sentry': { ...sentries, cutMs: 30_000, clients: [0, 1] },
  'that only the clients of a sentry notice': {
    ...sentries,
    cutMs: 20_000,
    clients: [2],
    fromMs: cutAtMs + 500,
  },
  'behind which the followers in a row have heard nothing of the height': {
    validators: 2,
    links: linksOf('0-2 2-3 3-4 4-1'),
    cut: [0, 2],
    clients: [0],
    fromMs: cutAtMs + 500,
  },
}

for (const [name, shape] of Object.entries(cases)) {
  test(`all messages are final within 10 s after a cut ${name}`, async () => {
    const tookMs = await recoveryMs(shape)
    assert.ok(tookMs < 10_000, `${Math.round(tookMs)} ms`)
  })
}

test("all messages are final within 30 s after a cut between relays that are each other's last peer of eleven", async () => {
  // The protocol's 10 s are for relays with few peers. This link may be outside the gossip mesh, and delay every frame.
  const tookMs = await recoveryMs({
    validators: 2,
    links: [[0, 20], [1, 21], [20, 21], ...spokes(20, 2), ...spokes(21, 11)],
    cut: [20, 21],
    cutMs: 2_000,
    clients: [0, 1],
  })
  assert.ok(tookMs < 30_000, `${Math.round(tookMs)} ms`)
})

test('relays carry a backlog that the validators have listed before it has crossed', async () => {
  const submissions = [0, 1].map((node) => ({
    atMs: 200,
    node,
    messages: Array.from({ length: 400 }, (_, timestamp) => ({ timestamp, data: Buffer.alloc(100, node) })),
  }))
  await passes({
    powers: [1, 1],
    observers: 2,
    links: sentries.links,
    settings: { batchMaxBytes: 100 },
    faults: both(sentries.cut, 0, 6_000),
    submissions,
    healMs: 6_000,
    settleMs: 15_000,
  })
})

test('handover carries a message that no validator has heard of across followers in a row', async () => {
  // The cut outlasts gossip's announcements, and nobody fetches a batch that no validator lists.
  const healMs = 30_000
  await passes({
    powers: [1, 1],
    observers: 3,
    links: linksOf('0-1 1-2 2-3 3-4'),
    faults: both([2, 3], 1_000, healMs - 1_000),
    submissions: [sent(2_000, 4)],
    healMs,
    // Each of three links takes up to 4 s for the batch, and 2 s for the block.
    settleMs: 18_000,
  })
})

const fourSentries = { observers: 4, links: linksOf('0-4 1-5 2-6 3-7 4-5-6-7') }

test('handover does not keep slow relays congested after a cut', async () => {
  const healMs = 45_000
  const submissions = Array.from({ length: 130 }, (_, at) => ({
    atMs: 10_000 + 1_000 * at,
    node: at % 4,
    messages: [{ timestamp: at, data: Buffer.alloc(35_000) }],
  }))
  await passes({
    ...fourSentries,
    hardware: { uplinkMegabits: 2 },
    settings: { viewTimeoutMs: 1_500, viewTimeoutCapMs: 30_000, finalizeTimeoutMs: 1_000 },
    faults: [{ kind: 'partition', groups: linksOf('0-1-4-5 2-3-6-7'), atMs: 15_000, forMs: 30_000 }],
    submissions,
    healMs,
    settleMs: submissions.at(-1).atMs + 10_000 - healMs,
  })
})

test('a restarted validator beside a mute one signs after a minute, although the chain keeps growing', async () => {
  const healMs = 85_000
  await passes({
    ...fourSentries,
    links: [...fourSentries.links, [0, 3]],
    faults: [
      { kind: 'link-cut', links: [[0, 3]], isSilent: true, atMs: 9_000, forMs: forGoodMs },
      crash(0, 10_000, 1_000),
      { kind: 'gone', node: 1, atMs: healMs - 1 },
    ],
    submissions: Array.from({ length: 9 }, (_, at) => sent(5_000 + 10_000 * at, 2)),
    healMs,
    settleMs: 10_000,
  })
})
