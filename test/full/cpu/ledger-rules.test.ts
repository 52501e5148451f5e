// The rules of examples/ledger on a model log. ledger.test.ts runs its services on real nodes.
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { apply, isStrict, namespaces, schema } from '../../../examples/ledger/rules.ts'
import { replicate } from '../../../src/client/sqlite/index.ts'
import { ModelLog } from '../../support/model-log.ts'

test('the ledger opens the tables of release 0.6.0, and they pass an audit against new ones', async () => {
  const log = new ModelLog()
  log.add(
    { namespace: 'ledger/payments/EUR', data: 'pay bolt 700' },
    { namespace: 'ledger/payments/EUR\0', data: 'pay bolt 1' },
    { namespace: 'ledger/members', data: 'audit' },
  )
  const digests = new Set<string>()
  for (const existing of ['', schema.replaceAll(' STRICT', '')]) {
    using db = new DatabaseSync(':memory:')
    db.exec(`${existing} ${schema} INSERT INTO members VALUES ('a', 'acme'), ('b', 'bolt')`)
    assert.equal(isStrict(db), existing === '')
    await using replica = replicate(log.connect(), db, {
      namespaces,
      apply: (db, entry) => apply(db, { ...entry, sender: 'a' }),
      strict: isStrict(db),
    })
    await replica.caughtUp()
    assert.equal(db.prepare('SELECT max(amount) AS most FROM balances').get()?.most, 700)
    digests.add(replica.status.digest)
  }
  assert.equal(digests.size, 1)
})
