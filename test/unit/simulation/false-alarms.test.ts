// The simulator's checks must not blame a correct node that is merely slow.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JustificationCheck } from '../../../src/simulation/checks/justification.ts'
import { OrderCheck } from '../../../src/simulation/checks/order.ts'
import { Settling } from '../../../src/simulation/settling.ts'
import { Scheduler } from '../../../src/simulation/world/scheduler.ts'
import { aBlock, aCertificate, aVote } from '../../support/consensus.ts'

test('a vote many blocks behind the chain is judged by the votes of its own height', () => {
  const reportsAfter = (signers: number[]) => {
    const reports: string[] = []
    const check = new JustificationCheck({
      sets: { powersAt: () => [1, 1, 1, 1], thresholdsAt: () => ({ quorum: 3 }) },
      isHonest: () => true,
      report: (name) => reports.push(name),
    })
    check.onFrame({ kind: 'certificate', certificate: aCertificate({ kind: 'nullification', signers }) })
    check.onFrame({ kind: 'block', block: aBlock({ view: 1 }) })
    for (let height = 1; height <= 20; height++) check.onBlock(height, { hasByzantine: true })
    check.onSent({ kind: 'vote', vote: aVote({ view: 1 }) })
    return reports
  }
  assert.deepEqual(reportsAfter([0, 1, 2]), [])
  assert.deepEqual(reportsAfter([0, 1]), ['justification'])
})

/** Lets a chain settle whose only node gets each block `lagMs` late. Returns how far it was behind at each
 *  judgement. */
async function blocksBehind(blocksMs: number[], lagMs: number, emptyBlockIntervalMs = 0): Promise<number[]> {
  const scheduler = new Scheduler()
  const [agreement, state] = [{ height: 0, blocks: [] }, { height: 0 }]
  for (const atMs of blocksMs) {
    scheduler.after(atMs, () => agreement.height++)
    scheduler.after(atMs + lagMs, () => state.height++)
  }
  const behind: number[] = []
  await new Settling({
    scenario: {
      healMs: 0,
      settleMs: 60_000,
      submissions: [],
      byzantine: [],
      settings: { emptyBlockIntervalMs },
    },
    scheduler,
    nodes: [{ replica: { head: { state } } }],
    faults: { isGone: () => false },
    checks: {
      agreement,
      promises: { open: () => [].values() },
      onSettled: ([{ height }], wanted) => behind.push(Math.max(0, wanted - height)),
    },
    changes: { isDone: true },
    client: { isDone: true },
    awaited: () => undefined,
    violate: assert.fail,
    isViolated: () => false,
  }).run()
  return behind
}

test('a block in the last moment of a run gets time to reach every node', async () => {
  // The chain is level after 1 s, and then has to stay idle for 25 s.
  assert.deepEqual(await blocksBehind([900, 25_950], 100), [0, 0])
})

test('a distant node of a moving chain may stay five blocks behind, if it keeps up', async () => {
  const blocksMs = Array.from({ length: 600 }, (_, at) => 100 * at)
  assert.deepEqual(await blocksBehind(blocksMs, 500, 100), [0, 0])
  assert.notDeepEqual(await blocksBehind(blocksMs, 10_000, 100), [0, 0])
})

test('a message that state sync may have dropped can come late, but only if a client resends it', () => {
  const reportsAfter = ({ hasJoined, isResent }: { hasJoined: boolean; isResent: boolean }) => {
    const reports: string[] = []
    const check = new OrderCheck({ report: (name) => reports.push(name) })
    const send = (node: number, id: string) => check.onRequest({ node, messages: [{ id, message: {} }] })()
    send(0, 'first')
    if (hasJoined) check.onJoined(0)
    send(0, 'second')
    if (isResent) send(1, 'first')
    check.onBlock({ height: 1, messageIds: ['second', 'first'] }, { hasByzantine: false })
    return reports
  }
  assert.deepEqual(reportsAfter({ hasJoined: true, isResent: true }), [])
  assert.deepEqual(reportsAfter({ hasJoined: true, isResent: false }), ['message order'])
  assert.deepEqual(reportsAfter({ hasJoined: false, isResent: true }), ['message order'])
})
