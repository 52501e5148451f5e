// What a client is promised, in scripted runs of the simulator. Its checks of order, waits and liveness judge them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { run, type CombinedScenarioName, withCombinedScenario } from '../../src/simulation/index.ts'
import { scripted } from './scripted.ts'

/** Runs a script, and demands that the named check had work to do. */
async function passes(script: CombinedScenarioName, check: 'order' | 'waits' | 'promises'): Promise<void> {
  const { violation, checks } = await run(withCombinedScenario(scripted(), script))
  assert.equal(violation, undefined, violation?.text)
  assert.ok((checks[check] ?? 0) > 0)
}

test("one sender's order survives reordering, a partition, a clock set back and a restart", () =>
  passes('one sender', 'order'))

test('a client that resends its pending messages to a second node keeps its order', () =>
  passes('failover', 'order'))

test('a message that is resent after a crash still precedes the next one', () =>
  passes('resend after a crash', 'order'))

test('a message of the largest size does not starve while eight namespaces fill every block', () =>
  passes('large message under load', 'waits'))

test('a message of the largest size does not starve while 900 namespaces fill every block', () =>
  passes('large message among hundreds', 'waits'))

test('a quiet namespace passes a flood on the same node', () => passes('quiet namespace', 'waits'))

test('a quiet namespace passes a flood of 900 namespaces on the same node', () =>
  passes('quiet namespace among hundreds', 'waits'))

test('a quiet node passes a flood of 900 namespaces on another node', () => passes('quiet node', 'waits'))

test('bursts above the block size become final after a partition into four sites', () =>
  passes('bursts in a partition', 'waits'))

test('a follower that was cut off catches up while blocks stay full', () =>
  passes('cut off under load', 'waits'))

test('a message that a node accepts more than an era behind becomes final', () =>
  passes('accepted while behind', 'promises'))

test('a backlog that takes more than an era to drain becomes final, in order', () =>
  passes('overload across eras', 'order'))

test('messages of a distant follower become final although its relay restarts', () =>
  passes('distant follower', 'promises'))

test('messages of a validator become final although its sentry restarts', () => passes('sentry', 'promises'))
