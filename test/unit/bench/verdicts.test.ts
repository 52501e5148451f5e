// Each check of a benchmark passes sound figures, fails a planted error, and has no verdict on too little data.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { programs } from '../../../bench/application/programs.ts'
import {
  judgeCost,
  judgeFlood,
  judgeMessages,
  judgeOverload,
  judgeSlowness,
  requireKeptUp,
} from '../../../bench/verdicts.ts'
import { exitCodeOf, noVerdictExitCode } from '../../hostile/verdict.ts'

const [nan, infinity] = [Number.NaN, Number.POSITIVE_INFINITY]
const stage = { offered: 20, accepted: 1, refused: 0, failedRequests: 0, missing: 0, doubled: 0 }

test('a failed request, or a missing or doubled message, fails in any stage', () => {
  assert.equal(judgeMessages([stage, stage]).result, 'pass')
  for (const error of [{ failedRequests: 1 }, { missing: 1 }, { doubled: 1 }, { missing: nan }]) {
    assert.equal(judgeMessages([stage, { ...stage, ...error }]).result, 'fail')
    assert.throws(() => requireKeptUp({ ...stage, ...error }), /FAILED/)
  }
})

test('a load of which nothing was accepted has no verdict, and only the full load may be refused in part', () => {
  assert.equal(judgeMessages([]).result, 'none')
  requireKeptUp({ ...stage, refused: 1, offered: 'max' })
  assert.throws(() => requireKeptUp({ ...stage, refused: 1 }), /did not keep up/)
  assert.throws(() => requireKeptUp({ ...stage, refused: 1, offered: 'max', accepted: 0 }), /no verdict/)
})

test('a cost passes only if both sides were measured and it is within the limit', () => {
  assert.deepEqual(
    [1.1, 1.11, nan, 0].map((ratio) => judgeCost(ratio, 1.1).result),
    ['pass', 'fail', 'fail', 'none'],
  )
  assert.equal(judgeCost(1, nan).result, 'fail')
  assert.equal(judgeCost(infinity, infinity).result, 'none')
})

test('an overload fails each missed goal, and has no verdict without load or time for a stall', () => {
  const sound = {
    isAlive: true,
    peakMiB: 799,
    probeCount: 1,
    lateProbeCount: 0,
    responses: { 202: 1, 503: 9 },
    chain: { longestGapMs: 4_999 },
  }
  const codeOf = (figures: object, plan = {}) =>
    exitCodeOf(
      judgeOverload({ loads: ['tiny'], isHalted: false, durationMs: 6_000, ...plan }, {
        ...sound,
        ...figures,
      } as never),
    )
  assert.equal(codeOf({}), 0)
  assert.equal(codeOf({ chain: undefined }, { isHalted: true }), 0)
  assert.equal(codeOf({ responses: {} }, { loads: ['readers'] }), 0)
  const errors = [
    { isAlive: false },
    { peakMiB: 800 },
    { peakMiB: 0 },
    { lateProbeCount: 1 },
    { probeCount: 0 },
    { chain: { longestGapMs: 5_000 } },
    { chain: undefined },
  ]
  for (const error of errors) assert.equal(codeOf(error), 1, JSON.stringify(error))
  assert.equal(codeOf({ responses: { 400: 10 } }), noVerdictExitCode)
  assert.equal(codeOf({}, { durationMs: 5_000 }), noVerdictExitCode)
})

test('a flood fails with too few peers or a halted chain, and has no verdict without input or messages', () => {
  const sound = { peers: 50, connected: 45, served: 1, timesMs: { flooded: [30, infinity] } }
  const codeOf = (changes: object) => exitCodeOf(judgeFlood({ ...sound, ...changes }))
  assert.equal(codeOf({}), 0)
  for (const error of [{ connected: 44 }, { peers: nan }, { timesMs: { quiet: [30], flooded: [infinity] } }])
    assert.equal(codeOf(error), 1)
  for (const lack of [{ served: 0 }, { timesMs: { flooded: [] } }])
    assert.equal(codeOf(lack), noVerdictExitCode)
})

test('a search for slowness fails on any trial, and has no verdict without trials or a slow validator', () => {
  assert.deepEqual(
    [[0.5, 1], [0.5, 1.01], [0.5, nan], []].map((trials) => judgeSlowness(4, trials).result),
    ['pass', 'fail', 'fail', 'none'],
  )
  assert.equal(judgeSlowness(3, [0.5]).result, 'none')
})

/** Runs a program with a client that delivers this many messages. */
async function handled(name: string, count: number): Promise<number | undefined> {
  const client = {
    sendMany: async () => {},
    drain: async () => {},
    sign: async () => async () => {},
    consume: () => Array(count).fill(new Uint8Array()),
    replicate: async (_: string, apply: (number: number) => void) => {
      for (let number = 1; number <= count; number++) apply(number)
    },
  }
  return (await programs[name]?.({ client, begin: () => {} } as never))?.count
}

test('an application gets no rate for a consumer or a replica that stops early', async () => {
  assert.equal(await handled('`consume` of signed messages', 10_000), 10_000)
  await assert.rejects(handled('`consume` of signed messages', 1), /ended early/)
  assert.equal(await handled('`replicate`, catching up', 100_000), 100_000)
  await assert.rejects(handled('`replicate`, catching up', 99_999), /applied 99999 of/)
})
