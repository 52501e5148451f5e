// What the simulator itself does on a graph with relays: gossip, heartbeats, and the faults of the liveness mode.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Fault, run } from '../../src/simulation/index.ts'
import { forGoodMs, type Link } from '../../src/simulation/scenario.ts'
import { crash, passes, type Script, scripted, sent } from './scripted.ts'

/** Two validators with one relay between them. */
const relayed = {
  powers: [1, 1],
  observers: 1,
  links: [
    [0, 2],
    [2, 1],
  ],
  submissions: [sent(200, 0)],
  healMs: 0,
} satisfies Script

/** The kinds of messages that crossed each link, as `KIND FROM>TO`. */
async function trafficOf(script: Script): Promise<Set<string>> {
  const carried = new Set<string>()
  await passes(script, { onCarried: (from, to, _, kind) => carried.add(`${kind} ${from}>${to}`) })
  return carried
}

test('heartbeats let hidden validators sign after seconds, unless their relay has a wrong clock', async () => {
  const { recoveryMs: heardMs = 0 } = await passes(relayed)
  assert.ok(heardMs > 5_000 && heardMs < 10_000, `${heardMs} ms`)
  const { recoveryMs: unheardMs = 0 } = await passes({ ...relayed, clockOffsetsMs: [0, 0, 600_000] })
  assert.ok(unheardMs > 60_000, `${unheardMs} ms`)
})

test('a validator gossips its votes only while another one is online behind relays', async () => {
  const links = [
    [0, 1, 2],
    [0, 4],
    [4, 3],
  ]
  const script = { observers: 1, links, submissions: [sent(10_000, 0)], healMs: 0 }
  assert.ok((await trafficOf(script)).has('vote 4>3'))
  const alone = await trafficOf({ ...script, faults: [{ kind: 'gone', node: 3, atMs: 0 }], healMs: 1 })
  assert.ok(alone.has('batch 0>4') && !alone.has('vote 0>4'))
})

test('a black hole between two validators halts the chain', async () => {
  const script = { ...relayed, byzantine: [{ node: 2, lies: ['black-hole'] }], settleMs: 70_000 }
  const { violation, heights } = await run(scripted(script))
  assert.deepEqual([violation?.check, heights], ['liveness', 0])
})

const path: Link[] = [
  [0, 1],
  [1, 2],
]
const lasting: Script = {
  links: [[0, 1, 2, 3]],
  faults: [{ kind: 'loss', rate: 1, atMs: 1_000, forMs: forGoodMs } satisfies Fault],
  submissions: [sent(1_500, 2), sent(1_500, 3), sent(2_500, 3)],
  healMs: 2_000,
  settleMs: 30_000,
}

test('the liveness mode heals only its paths, and expects nothing of the other nodes', async () => {
  const finalizing = new Set<number>()
  const { messages } = await passes(
    { ...lasting, healed: { nodes: [0, 1, 2], links: path } },
    { onFinal: (node) => finalizing.add(node) },
  )
  assert.deepEqual([messages, [...finalizing].sort()], [1, [0, 1, 2]])
})

test('the liveness mode reports a halt, and restarts no node outside its paths', async () => {
  const faults = [2, 3].map((node) => crash(node, 1_000, forGoodMs))
  const healed = { nodes: [0, 1], links: path.slice(0, 1) }
  const { violation } = await run(scripted({ ...lasting, faults, submissions: [sent(1_500, 0)], healed }))
  assert.match(violation?.text ?? '', /accepted by node 0 at 150\d ms, is not final/)
})

test('on a chain that keeps growing, the last follower of a row gets a status round for each link', async () => {
  await passes({
    powers: [1],
    observers: 8,
    links: Array.from({ length: 8 }, (_, node) => [node, node + 1]),
    settings: { emptyBlockIntervalMs: 2_000 },
    submissions: [sent(500, 0)],
    healMs: 1_000,
    settleMs: 60_000,
  })
})
