import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { NameError, names, type Resolution } from '../../../../src/node/dns/index.ts'
import { SignerClient } from '../../../../src/node/signer/index.ts'
import type { Hash } from '../../../../src/core/types/index.ts'

/** A client of a signer that has a name and never responds. */
function aClient(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const lookup = Promise.withResolvers<Resolution>()
  const resolve = t.mock.method(names, 'resolve', () => lookup.promise)
  const streams: Duplex[] = []
  const client = new SignerClient({
    host: 'signer.test',
    connect: () => {
      const stream = new Duplex({ read: () => {}, write: (_bytes, _encoding, done) => done() })
      streams.push(stream)
      return stream
    },
    genesisHash: '00'.repeat(32) as Hash,
    databaseNumber: () => 0,
    log: { info: () => {}, warn: () => {} },
  })
  const passSeconds = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      await turn()
      t.mock.timers.tick(1_000)
    }
    await turn()
  }
  return { client, lookup, resolve, streams, passSeconds }
}

test("a signer's time to respond starts after the lookup of its name", async (t) => {
  const { client, lookup, streams, passSeconds } = aClient(t)
  await passSeconds(3)
  lookup.resolve({ problem: 'DNS is down' })
  await passSeconds(3)
  assert.equal(streams[0]?.destroyed, false)
  await passSeconds(1)
  assert.equal(client.unreachableReason, 'DNS is down. At its last known address: it is not responding')
  client.close()
})

test("a signer's name that does not resolve is reported, and looked up again", async (t) => {
  const { client, lookup, resolve, streams, passSeconds } = aClient(t)
  lookup.reject(new NameError('DNS is down'))
  await passSeconds(1)
  assert.deepEqual([client.unreachableReason, resolve.mock.callCount(), streams], ['DNS is down', 2, []])
  client.close()
})

test('a client that is closed during a lookup does not connect', async (t) => {
  const { client, lookup, streams } = aClient(t)
  client.close()
  lookup.resolve({})
  await turn()
  assert.deepEqual(streams, [])
})
