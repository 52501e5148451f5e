// A Byzantine validator forges and splices certificates, by every way into a node. The simulator knows who really signed
// what, and fails a run in which a node takes a forgery (checks/authenticity.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '../support/seed.ts'
import { crash, passes, type Script, sent, traffic } from './scripted.ts'

/** The powers are unequal, so that a count of signers is no quorum. Validator 0 leaves, and validator 5 joins. */
const changing: Script = {
  powers: [1, 3, 2, 2, 1],
  incoming: 1,
  plannedChanges: [{ atMs: 1_000, powers: [0, 3, 2, 2, 1, 2] }],
  submissions: traffic(30, 100, [1, 2]),
  healMs: 3_500,
}

/** Asserts that peers were penalized for each of these reasons, so that the forgeries were examined. */
function assertRejected(trace: readonly string[], reasons: readonly RegExp[]): void {
  const penalties = trace.filter((line) => line.includes(' penalizes '))
  for (const reason of reasons)
    assert.ok(
      penalties.some((line) => reason.test(line)),
      `nothing was rejected for ${reason}`,
    )
}

test('no node admits a forged frame from gossip, and the run is the same as without them', async () => {
  const withLies = (lies: string[]) => passes({ ...changing, byzantine: [{ node: 4, lies }] })
  const [plain, attacked] = [await withLies(['time-liar']), await withLies(['forger', 'time-liar'])]
  assert.equal(attacked.digest, plain.digest)
  assert.equal(attacked.setChanges, 1)
  assertRejected(attacked.trace, [
    ...['notarize', 'finalize', 'proposal', 'pool-commitment'].map((kind) =>
      RegExp(`bad-signature: of ${kind}`),
    ),
    ...[/no-quorum/, /unknown-validator/, /malformed/, /inconsistent/],
  ])
})

test('no node admits a forged nullification', async () => {
  const { trace } = await passes({
    byzantine: [{ node: 3, lies: ['forger'] }],
    settings: { viewTimeoutMs: 30, viewTimeoutCapMs: 30 },
    faults: [
      {
        kind: 'selective-loss',
        lost: ['proposal', 'view request'],
        from: [0, 1, 2, 3],
        atMs: 3_000,
        forMs: 2_000,
      },
    ],
    submissions: [sent(3_100, 0)],
    healMs: 5_000,
  })
  assertRejected(trace, [/bad-signature: of nullify/, /no-quorum/])
})

test('no node admits a forged frame in the synchronous model', async () => {
  const { trace } = await passes({
    powers: [1, 1, 1],
    faultModel: 'synchronous',
    deltaMs: 250,
    distance: { kind: 'extreme', maxMs: 225 },
    byzantine: [{ node: 2, lies: ['forger'] }],
    submissions: traffic(15, 800, [0, 1]),
  })
  assertRejected(trace, [/bad-signature: of notarize/])
})

test('no node takes a forged frame, final block or link from a reply', async () => {
  // Each restart lifts the ban, and a node without a database asks for all blocks and links again.
  const restarts = Array.from({ length: 24 }, (_, at) => 2_000 + 250 * at)
  const { trace } = await passes({
    ...changing,
    byzantine: [{ node: 4, lies: ['reply-forger'] }],
    // The forger is the only peer of the former validator, and one of two of an observer.
    observers: 1,
    incoming: 0,
    plannedChanges: [1_000, 1_500].map((atMs, at) => ({ atMs, powers: [0, 3, 2, 2 + at, 1, 0] })),
    links: [
      [0, 1, 2, 3, 4],
      [5, 4],
      [5, 0],
    ],
    faults: restarts.flatMap((atMs) => [
      { kind: 'flipped-byte', node: 5, atMs, forMs: 0 },
      crash(0, atMs + 10, 150),
    ]),
    healMs: 8_000,
  })
  assertRejected(trace, [
    /bad-signature/,
    /a block .*: of finalize/,
    /links .*: of finalize/,
    /links .*: power/,
  ])
})

test('no validator votes for a proposal that the certificates do not justify', () =>
  passes({
    byzantine: [{ node: 3, lies: ['unjustified-proposer'] }],
    settings: { viewTimeoutMs: 100, viewTimeoutCapMs: 100, finalizeTimeoutMs: 50 },
    // First no block is notarized, and then none is finalized.
    faults: [
      {
        kind: 'selective-loss',
        lost: ['notarize', 'view request'],
        from: [0, 1, 2],
        atMs: 3_000,
        forMs: 2_000,
      },
      {
        kind: 'selective-loss',
        lost: ['finalize', 'view request'],
        from: [0, 1, 2],
        atMs: 5_000,
        forMs: 2_000,
      },
    ],
    submissions: [sent(3_100, 0)],
    healMs: 7_000,
  }))

test('what one validator forwards, the others have within D, whatever Byzantine validators reveal to whom', async () => {
  const { checks } = await passes({
    powers: [1, 1, 1, 1, 1],
    faultModel: 'synchronous',
    deltaMs: 250,
    distance: { kind: 'extreme', maxMs: 225 },
    byzantine: [3, 4].map((node) => ({ node, lies: ['plotter', 'twin'] })),
    submissions: traffic(30, 1_000, [0, 1, 2]),
  })
  assert.ok(checks.timeliness)
})

test('a validator that gets one of two conflicting proposals has the other within D', async () => {
  // The twins must lead the first height, before they are convicted. The seed decides that.
  for (let seed = testSeed; seed < testSeed + 10; seed++)
    await passes({
      seed,
      powers: [1, 1, 1],
      faultModel: 'synchronous',
      deltaMs: 250,
      distance: { kind: 'uniform', minMs: 50, maxMs: 100 },
      byzantine: [{ node: 2, lies: ['twin'] }],
      // Node 3 is the twin.
      links: [
        [0, 1],
        [0, 2],
        [1, 3],
      ],
      submissions: [sent(200, 0), sent(500, 1)],
      healMs: 1_000,
    })
})
