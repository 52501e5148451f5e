// A1: a validator that did not listen for a while asks the others before it votes again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Away } from '../../../../../src/node/replica/synchronous/away.ts'

const deltaMs = 800
const beatMs = deltaMs / 8

/** A validator whose process, wall clock and connections a test controls. */
function aValidator() {
  const timers = new Set<{ atMs: number; action: () => void }>()
  const state = { elapsedMs: 0, nowMs: 1_000_000, reaches: true, mayVote: true, askedCount: 0 }
  const logged: string[] = []
  const inputs: string[] = []
  let answer = Promise.withResolvers<void>()
  const away = new Away({
    deltaMs,
    clock: {
      elapsedMs: () => state.elapsedMs,
      nowMs: () => state.nowMs,
      schedule: (delayMs, action) => {
        const timer = { atMs: state.elapsedMs + delayMs, action }
        timers.add(timer)
        return () => timers.delete(timer)
      },
    },
    inputs: {
      add: (input) => void inputs.push(input.kind),
      addFirst: (input) => void inputs.unshift(input.kind),
    },
    reachesQuorum: () => state.reaches,
    mayVote: () => state.mayVote,
    askAll: () => {
      state.askedCount += 1
      return answer.promise
    },
    log: {
      debug: () => {},
      info: () => logged.push('back'),
      warn: () => logged.push('away'),
      error: () => {},
    },
    onFatal: assert.ifError,
  })
  const settled = () => new Promise<void>((resolve) => setImmediate(resolve))
  const endTimers = async () => {
    for (const timer of [...timers].sort((a, b) => a.atMs - b.atMs)) {
      if (timer.atMs > state.elapsedMs || !timers.delete(timer)) continue
      timer.action()
      await settled()
    }
  }
  return {
    ...{ away, state, inputs, logged, endTimers },
    /** Others answer, and later questions wait again. */
    answered: async () => {
      answer.resolve()
      await settled()
      answer = Promise.withResolvers()
    },
    /** Time in which the process runs. */
    run: async (ms: number) => {
      for (let passedMs = 0; passedMs < ms; passedMs += beatMs) {
        state.elapsedMs += beatMs
        state.nowMs += beatMs
        await endTimers()
      }
    },
  }
}

/** As `aValidator`, after its start. */
async function aValidatorThatVotes() {
  const validator = aValidator()
  validator.away.start()
  await validator.answered()
  assert.deepEqual(validator.inputs.splice(0), ['back'])
  assert.equal(votes(validator.away), 3)
  return validator
}

const statements = [
  { kind: 'vote', body: { kind: 'notarize', height: 1, view: 0, blockId: 'x' } },
  { kind: 'vote', body: { kind: 'finalize', height: 1, view: 0, blockId: 'x' } },
  { kind: 'proposal', proposal: {} },
  { kind: 'vote', body: { kind: 'nullify', height: 1, view: 0 } },
  { kind: 'pool-commitment', commitment: {} },
]

/** How many votes and proposals it would sign. It always signs nullify and commitments. */
function votes(away: Away): number {
  const allowed = away.allowed(statements)
  assert.deepEqual(allowed.slice(-2), statements.slice(-2))
  return allowed.length - 2
}

test('a validator that starts signs no vote before the others answered', async () => {
  const validator = aValidator()
  validator.away.start()
  assert.equal(votes(validator.away), 0)
  assert.equal(validator.state.askedCount, 1)
  await validator.answered()
  assert.deepEqual(validator.inputs, ['back'])
  assert.equal(votes(validator.away), 3)
  assert.equal(validator.away.timesAway, 0)
})

test('a peer that never answers keeps a validator away for D at most', async () => {
  const { away, inputs, run } = aValidator()
  away.start()
  await run(deltaMs - beatMs)
  assert.equal(votes(away), 0)
  await run(beatMs)
  assert.deepEqual(inputs, ['back'])
  assert.equal(votes(away), 3)
})

for (const clock of ['elapsedMs', 'nowMs'] as const) {
  test(`a pause of more than D/4 that only ${clock} shows is noticed before the next vote`, async () => {
    const { away, state, inputs, endTimers, answered } = await aValidatorThatVotes()
    state[clock] += beatMs + deltaMs / 4
    assert.equal(votes(away), 3)
    state[clock] += 1
    assert.equal(votes(away), 0)
    assert.equal(away.reason, 'paused')
    assert.equal(inputs[0], 'away')
    state.elapsedMs += beatMs
    await endTimers()
    await answered()
    assert.equal(inputs.at(-1), 'back')
    assert.equal(votes(away), 3)
    assert.equal(away.timesAway, 1)
    assert.ok(away.takeLongestPause() > deltaMs / 4)
    assert.equal(away.takeLongestPause(), 0)
  })
}

test('a pause while the others are asked makes it ask again', async () => {
  const { away, state, inputs, run, answered } = aValidator()
  away.start()
  state.elapsedMs += deltaMs / 2
  assert.equal(votes(away), 0)
  await answered()
  assert.ok(!inputs.includes('back'))
  await run(beatMs)
  await answered()
  assert.equal(state.askedCount, 2)
  assert.equal(inputs.at(-1), 'back')
})

test('a validator without a quorum for D is away until it has one', async () => {
  const { away, state, inputs, run, answered } = await aValidatorThatVotes()
  state.reaches = false
  await run(deltaMs - beatMs)
  assert.equal(votes(away), 3)
  await run(beatMs)
  assert.equal(away.reason, 'cut-off')
  assert.equal(votes(away), 0)
  await run(2 * deltaMs)
  assert.equal(state.askedCount, 1)
  state.reaches = true
  await run(beatMs)
  await answered()
  assert.equal(inputs.at(-1), 'back')
  assert.equal(votes(away), 3)
})

test('it is away as well when the core says so', async () => {
  const { away, inputs, run, answered } = await aValidatorThatVotes()
  away.onAway('late-timer')
  assert.equal(votes(away), 0)
  await run(beatMs)
  await answered()
  assert.equal(inputs.at(-1), 'back')
})

test('a validator that fetches the chain asks the others when it has it, and logs that once', async () => {
  const { away, state, inputs, logged, run, answered } = await aValidatorThatVotes()
  state.mayVote = false
  for (let block = 0; block < 5; block += 1) {
    away.onAway('far-behind')
    await run(beatMs)
    await answered()
  }
  assert.equal(state.askedCount, 1, 'only at the start')
  assert.ok(!inputs.includes('back'))
  state.mayVote = true
  for (let height = 0; height < 3; height += 1) {
    if (height > 0) away.onAway('far-behind')
    assert.equal(votes(away), 0)
    await run(beatMs)
    await answered()
    assert.equal(inputs.at(-1), 'back')
    assert.equal(votes(away), 3)
  }
  assert.deepEqual(logged, ['away', 'back'])
})

test('a node that is no validator asks nobody, and neither logs nor counts that it is away', async () => {
  const { away, state, logged, run } = aValidator()
  state.mayVote = false
  away.start()
  away.onAway('far-behind')
  state.elapsedMs += deltaMs
  state.reaches = false
  await run(2 * deltaMs)
  assert.deepEqual([state.askedCount, away.timesAway, logged], [0, 0, []])
})

test('a validator is cut off once it has reached no quorum for D, also if it never reached one', async () => {
  for (const validator of [await aValidatorThatVotes(), aValidator()]) {
    const { away, state, run } = validator
    state.reaches = false
    if (away.reason === 'started') away.start()
    await run(deltaMs - beatMs)
    assert.equal(away.isCutOff, false)
    await run(beatMs)
    assert.equal(away.isCutOff, true)
    state.reaches = true
    await run(beatMs)
    assert.equal(away.isCutOff, false)
  }
})
