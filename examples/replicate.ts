// Replicates a namespace into SQLite exactly once, trusting no node. Each item and its cursor are stored in one
// transaction, so the program may be killed at any moment and started again.
//
// npx node examples/replicate.ts --namespace counter --database counter.sqlite
import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { consume, trustGenesis } from 'diseq/light'

const { values } = parseArgs({
  options: {
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    namespace: { type: 'string', default: 'counter' },
    database: { type: 'string', default: 'replica.sqlite' },
    /** A list of senders. The messages of all others are left out. */
    senders: { type: 'string' },
    /** Exits after this block. */
    until: { type: 'string' },
  },
})

const trust = trustGenesis(readFileSync(values.genesis, 'utf8'))
if (!trust.ok) throw new Error(`${values.genesis}: ${trust.reason}`)

const database = new DatabaseSync(values.database, { timeout: 5_000 })
database.exec(`
  PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS messages (number INTEGER PRIMARY KEY, height INTEGER, id TEXT, sender TEXT, content BLOB);
  CREATE TABLE IF NOT EXISTS position (only INTEGER PRIMARY KEY, cursor TEXT NOT NULL);
`)
const insertMessage = database.prepare('INSERT INTO messages VALUES (?, ?, ?, ?, ?)')
const saveCursor = database.prepare('REPLACE INTO position VALUES (1, ?)')
const stored = database.prepare('SELECT cursor FROM position').get() as { cursor: string } | undefined

for await (const item of consume({
  trust: trust.value,
  nodes: values.node,
  namespace: values.namespace,
  cursor: stored?.cursor,
  senders: values.senders === undefined ? undefined : readFileSync(values.senders),
  to: values.until === undefined ? undefined : Number(values.until),
})) {
  database.exec('BEGIN')
  if (item.kind === 'message')
    insertMessage.run(item.number, item.height, item.id, item.sender ?? null, item.content ?? item.data)
  saveCursor.run(JSON.stringify(item.cursor))
  database.exec('COMMIT')
  if (item.kind === 'message') console.log(`stored message ${item.number} of block ${item.height}`)
  if (item.kind === 'skipped') console.log(`skipped message ${item.number}: ${item.reason}`)
}
