// Protocol CL5 for a reader that polls: each failure counts exactly once, whenever it arrives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ClientError } from '../../../../src/client/transport/errors.ts'
import { firstAnswer } from '../../../../src/client/transport/failover.ts'
import { callContextOf } from '../../../../src/client/transport/options.ts'
import { consume } from '../../../../src/client/consumer/index.ts'
import { PageFetcher } from '../../../../src/client/consumer/page-fetcher.ts'
import { fetchOf } from '../../../support/chain-node.ts'
import { ReadingNode } from '../../../support/chains/reading-node.ts'
import { chainOf } from '../../../support/proven-chain.ts'

const chain = await chainOf([['log']], { validatorCount: 1 })
const foreign = await chainOf([['log']], { validatorCount: 2 })
const nodes = { 'http://own': await ReadingNode.of(chain), 'http://foreign': await ReadingNode.of(foreign) }
const options = { fetch: fetchOf(nodes), trust: chain.trust, namespace: 'log' }
const { cursor } = (await Array.fromAsync(consume({ ...options, nodes: ['http://own'], to: 1 }))).at(-1)

test('a consumer that resumes at the last block has warned of another chain by its first item', async (t) => {
  const warn = t.mock.method(console, 'warn', () => undefined)
  const items = consume({ ...options, nodes: Object.keys(nodes), cursor })
  assert.equal((await items.next()).value.kind, 'progress')
  await items.return()
  assert.equal(warn.mock.callCount(), 1)
  assert.match(warn.mock.calls[0].arguments[0], /http:\/\/foreign/)
})

test('a failure that arrives between two rounds is reported', async () => {
  const reported = []
  const context = callContextOf({ nodes: ['http://slow'], onFailure: (error) => reported.push(error) })
  const failure = new ClientError('bad-proof', 'the proof is invalid', { node: 'http://slow' })
  const first = Promise.withResolvers()
  const responses = [first.promise, Promise.resolve('page')]
  const { answer } = await firstAnswer(context, () => responses.shift(), {
    patience: () => setImmediate(),
    betweenRounds: async () => {
      first.reject(failure)
      await setImmediate()
    },
  })
  assert.equal(answer, 'page')
  assert.deepEqual(reported, [failure])
})

test('a single failure is no outage, however long the pause after it', async (t) => {
  const warn = t.mock.method(console, 'warn', () => undefined)
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const fetcher = new PageFetcher({ trust: chain.trust, nodes: ['http://brief', 'http://own'] })
  let hasPaused = false
  const read = async ({ node }) => {
    if (hasPaused) return { servedBy: node }
    if (node === 'http://brief') throw new ClientError('unreachable', 'it is unreachable', { node })
  }
  const isPauseSkipped = async () => {
    nowMs += 31_000
    hasPaused = true
    return true
  }
  assert.ok(await fetcher.poll(read, { giveUp: () => undefined, isPauseSkipped }))
  assert.equal(warn.mock.callCount(), 0)
})
