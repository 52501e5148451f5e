// Blobs that wait for their account's quota take bounded memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Accounts } from '../../../../src/state/accounts/index.ts'
import { BlobSubmissions } from '../../../../src/node/blob-api/submitting.ts'
import { bearerOf, closed, tokensOf } from '../../../support/accounts.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { blobNamespace, blobOf } from '../../../support/blob-client.ts'

test("only a blob's worth of calls wait for an account's quota, and other accounts are not affected", async () => {
  const accounts = new Accounts()
  accounts.replace({
    ...closed,
    accounts: { acme: { ...tokensOf('acme'), bytesPerDay: 1e7 }, bolt: tokensOf('bolt') },
  })
  accounts.callerOf(bearerOf('acme').authorization).account?.charge({ messages: 1, bytes: 1e6 })
  const node = new FakeNode()
  node.refusal = { kind: 'refused', code: 'not-ready', reason: 'admitted' }
  const submissions = new BlobSubmissions(node)
  const blob = blobOf(blobNamespace('acme'), 'x'.repeat(5_000_000))
  /** How three concurrent calls end once their client gives up. */
  const endsOf = async (name: string) => {
    const gone = new AbortController()
    const call = { address: '', caller: accounts.callerOf(bearerOf(name).authorization), signal: gone.signal }
    const calls = [1, 2, 3].map(() => submissions.submit([blob], call))
    setImmediate(() => gone.abort())
    return Promise.all(
      calls.map((each) => each.catch(({ message }) => /used up|too many/.exec(message)?.[0] ?? message)),
    )
  }
  const bounded = ['used up', 'used up', 'too many']
  assert.deepEqual(await Promise.all([endsOf('acme'), endsOf('bolt')]), [bounded, Array(3).fill('admitted')])
  assert.deepEqual(await endsOf('acme'), bounded)
})
