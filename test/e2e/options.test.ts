// Tests that values which pass the check of the config also work in the parts that use them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { aLocalNetwork } from '../support/local-network.ts'

/** Ends of ranges, and forms that the libraries read in their own way. */
const settings: readonly Record<string, string>[] = [
  {
    trustedProxies: '0.0.0.0/0,::/0',
    rateLimitPerSecond: '1000000',
    rateLimitBurst: '1',
    batchMaxBytes: '256',
  },
  {
    trustedProxies: 'fe80::1%eth0,::ffff:10.0.0.0/104,10.1.2.3/8',
    rateLimitPerSecond: '0',
    maxBodyBytes: '1024',
  },
  {
    maxBodyBytes: String(256 * 1024 * 1024),
    poolMaxBytes: '1048576',
    poolMaxBatches: '16',
    backlogMaxMs: '100',
  },
  {
    viewTimeoutMs: '10',
    viewTimeoutMinMs: '86400000',
    viewTimeoutCapMs: '86400000',
    finalizeTimeoutMs: '10',
  },
  { emptyBlockIntervalMs: '1', statusIntervalMs: '100', batchMaxDelayMs: '0', proposalGraceMs: '0' },
  {
    blockIntervalMs: '500',
    corsOrigins: '*,http://[::1]:80',
    trieThread: 'always',
    announce: '/dns4/node.example.org/tcp/1',
  },
]

test('a node works with every value that its config takes', async (t) => {
  const { start, stop, client } = await aLocalNetwork(t, { validators: 1 })
  for (const [index, flags] of settings.entries()) {
    await stop(0)
    await start(0, flags)
    const data = new TextEncoder().encode(`with settings ${index}`)
    const [state] = await client.send([{ data }], { isFinalAwaited: true })
    assert.equal(state?.state, 'final', JSON.stringify(flags))
  }
})
