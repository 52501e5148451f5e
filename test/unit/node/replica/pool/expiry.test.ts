import assert from 'node:assert/strict'
import { test } from 'node:test'
import { expiring, latestExpiry } from '../../../../../src/node/replica/pool/expiry.ts'
import { isInItsTime, noEras } from '../../../../../src/core/sequencing/index.ts'
import { aMessage } from '../../../core/sequencing/builders.ts'

const plan = { eraBlocks: 40, firstEra: 100 }

test('a message without expiresAt gets a last height that the next block can take, and as late as possible', () => {
  const message = aMessage('x')
  for (let nextHeight = 100; nextHeight < 150; nextHeight++) {
    const lastHeight = latestExpiry(plan, nextHeight)
    assert.deepEqual(expiring([message], { plan, nextHeight }), [{ ...message, lastHeight }])
    assert.equal(isInItsTime(plan, { ...message, lastHeight }, nextHeight), true)
    assert.ok(lastHeight >= nextHeight + 30)
  }
})

test('a message with expiresAt lasts until then', () => {
  const message = aMessage('x', { expiresAt: 210 })
  assert.deepEqual(expiring([message], { plan, nextHeight: 200 }), [{ ...message, lastHeight: 210 }])
})

test('messages of the protocol, and those of a chain without eras, stay as they are', () => {
  const evidence = aMessage('x', { namespace: 'diseq/evidence' })
  assert.deepEqual(expiring([evidence], { plan, nextHeight: 200 }), [evidence])
  assert.deepEqual(expiring([aMessage('x')], { plan: noEras, nextHeight: 200 }), [aMessage('x')])
})
