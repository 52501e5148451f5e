// Sealed messages with a remote signer. The guide's auction on four validators is in manual.test.ts, and longer stories are in
// test/soak/sealed.test.ts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setAccounts } from '../support/accounts.ts'
import { Auction, sealedCallsOf } from '../support/auction.ts'
import { heightOf } from '../support/chains.ts'
import { TestNetwork } from '../support/processes.ts'
import { SignerProcess } from '../support/signer-process.ts'

test('a bid stays pending while its only validator does not answer, and opens through a remote signer after a restart', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  const signer = new SignerProcess(t, node.home)
  await signer.start()
  await node.start('--signer', signer.socket, '--answer-sealed', 'off')
  await network.finalize('it signs')
  const auction = new Auction(t, network, 6_000)
  await auction.bid(node, 'alice', '120')

  await setAccounts(node.home, { anonymousClients: { bytesPerDay: 0, read: 'all' } })
  const refused = await auction.open(node, '--wait-timeout', '1')
  assert.match(refused.err, /requires the right to write.*still sealed: this reader's call failed/s)
  assert.doesNotMatch(refused.err, /no answer/)
  await setAccounts(node.home, { anonymousClients: { bytesPerDay: 1e9, read: 'all' } })

  const pending = await auction.open(node, '--wait-timeout', '1')
  assert.deepEqual([pending.code, pending.out], [1, 'alice  pending\n'])
  assert.match(pending.err, /1 of 1 bids are still sealed: no answer from node0$/)

  await node.kill()
  await node.start('--signer', signer.socket)
  const opened = await auction.open(node)
  assert.deepEqual([opened.code, opened.out], [0, 'alice  "120"\n'], opened.err)
  assert.equal(await sealedCallsOf(node, 'shares'), 1)

  const height = await heightOf(node)
  assert.deepEqual(await auction.open(node), opened)
  assert.equal((await network.finalize('a later reader has sent nothing')).height, height + 1)
})
