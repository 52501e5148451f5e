import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { Duplicates } from '../../../../../src/node/network/peers/duplicates.ts'

function aWatch() {
  const clock = { ms: 0 }
  const watched = new Set(['ben'])
  const duplicates = new Duplicates(
    (peer) => watched.has(peer),
    () => clock.ms,
  )
  /** The host is the connection's id too. */
  const connect = (host: string, instance: string | undefined, { answers = Infinity, peer = 'ben' } = {}) => {
    let pings = 0
    duplicates.onIdentified(peer, host, { host, process: instance, ping: async () => ++pings <= answers })
    return turn()
  }
  return { clock, watched, duplicates, connect }
}

test('two live processes with one peer id are reported until ten minutes after one has left', async () => {
  for (const second of ['two', undefined]) {
    const { clock, duplicates, connect } = aWatch()
    await connect('a', 'one')
    await connect('b', second)
    clock.ms = 3_600_000
    duplicates.onClosed('ben', 'b')
    clock.ms += 599_999
    assert.deepEqual(duplicates.found, [{ peer: 'ben', hosts: ['a', 'b'] }])
    clock.ms += 1
    assert.deepEqual(duplicates.found, [])
  }
})

test('several connections of one process are no duplicate', async () => {
  for (const instance of ['one', undefined]) {
    const { duplicates, connect } = aWatch()
    for (const host of ['a', 'b', 'c']) await connect(host, instance)
    assert.deepEqual(duplicates.found, [])
  }
})

test('the lingering connection of a dead process is no duplicate, even if its last answer arrives late', async () => {
  for (const answers of [
    [0, 9],
    [1, 9],
    [9, 1],
  ]) {
    const { duplicates, connect } = aWatch()
    await connect('a', 'one', { answers: answers[0] })
    await connect('b', 'two', { answers: answers[1] })
    assert.deepEqual(duplicates.found, [])
  }
})

test('outsiders and denied peers are not reported as duplicates', async () => {
  const { watched, duplicates, connect } = aWatch()
  for (const peer of ['ben', 'outsider']) for (const name of ['a', 'b']) await connect(name, name, { peer })
  watched.clear()
  assert.deepEqual(duplicates.found, [])
})
