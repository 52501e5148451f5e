import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Accounts } from '../../../../../src/state/accounts/index.ts'
import { admitWrites } from '../../../../../src/node/process/api/admit-write.ts'
import { closed } from '../../../../support/accounts.ts'

test('a write gets the first refusal that applies, and reaches the replica only if none does', async () => {
  const refused = (reason: string) => ({ kind: 'refused', code: 'no-validator', reason })
  const causes = new Set(['stranded', 'lost', 'unaccepted', 'stalled', 'token', 'skip blocks'])
  const refuser = (cause: string) => ({
    get refusal() {
      return causes.has(cause) ? refused(cause) : undefined
    },
  })
  const accounts = new Accounts()
  accounts.replace(closed)
  let submitCount = 0
  const sources = {
    stranding: refuser('stranded'),
    lost: refuser('lost'),
    writeWatch: { refusalOf: () => refuser('unaccepted').refusal },
    stall: { unlessStalled: async (submit: () => unknown) => refuser('stalled').refusal ?? submit() },
    accounts,
    usesStateSync: true,
    replica: {
      head: { state: { height: 0 } },
      submit: async () => ({ kind: 'accepted', ids: [++submitCount] }),
    },
  }
  const state = { isNearTip: () => !causes.has('skip blocks') }
  const submit = admitWrites(...([sources, state] as unknown as Parameters<typeof admitWrites>))
  const write = () => submit([{ data: Uint8Array.of(1), timestamp: 0 }], { address: '192.0.2.1' })
  for (const cause of causes) {
    const submission = await write()
    assert.match(submission.kind === 'refused' ? submission.reason : 'accepted', new RegExp(cause))
    causes.delete(cause)
    if (cause === 'token') accounts.replace({ ...closed, anonymousClients: { read: 'all' } })
  }
  assert.deepEqual(await write(), { kind: 'accepted', ids: [1] })
})
