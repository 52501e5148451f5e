// Applies the market's messages to a PostgreSQL database, exactly once (docs/guides/order-book.md). Each page is committed
// together with the cursor after it, so the program may be killed at any moment.
import { parseArgs } from 'node:util'
import { connect } from 'diseq'
import pg from 'pg'
import { apply, schema } from './book.ts'

const { values } = parseArgs({
  options: {
    database: { type: 'string', default: 'postgresql:///book' },
    traders: { type: 'string', default: 'traders.txt' },
    once: { type: 'boolean' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
  },
})
const diseq = await connect({ nodes: values.node, genesisFile: values.genesis })
const db = new pg.Client(values.database)
await db.connect()

// A second engine on this database waits here, and so does a restart until the last commit has ended.
await db.query("SELECT pg_advisory_lock(hashtext('order-book'))")
await db.query(
  `${schema}; CREATE TABLE IF NOT EXISTS cursors (namespace text PRIMARY KEY, cursor text NOT NULL)`,
)
const namespace = 'market/tea'
const { rows } = await db.query('SELECT cursor FROM cursors WHERE namespace = $1', [namespace])
const range = { namespace, cursor: rows[0]?.cursor, to: values.once ? ('latest' as const) : undefined }

let isInTransaction = false
for await (const item of diseq.consume({ ...range, sendersFile: values.traders })) {
  if (!isInTransaction) await db.query('BEGIN')
  isInTransaction = true
  if (item.kind === 'message') await apply(db, item)
  if (item.kind !== 'progress') continue
  const save = 'INSERT INTO cursors VALUES ($1, $2) ON CONFLICT (namespace) DO UPDATE SET cursor = $2'
  await db.query(save, [namespace, JSON.stringify(item.cursor)])
  await db.query('COMMIT')
  isInTransaction = false
}
await db.end()
await diseq.close()
