// Replicates a namespace into SQLite exactly once, trusting no node. Items and the cursor after them are stored in one
// transaction, so the program may be killed at any moment and started again.
//
// npx node examples/replicate.ts --namespace counter --database counter.sqlite
import { Database } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { type ConsumedItem, connect } from 'diseq'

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

const diseq = await connect({
  nodes: values.node,
  genesisFile: values.genesis,
  tokenFile: process.env.DISEQ_TOKEN_FILE || undefined,
})

const database = new Database(values.database, { timeout: 5_000 })
database.exec(`
  PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS messages (number INTEGER PRIMARY KEY, height INTEGER, id TEXT, sender TEXT, content BLOB);
  CREATE TABLE IF NOT EXISTS position (only INTEGER PRIMARY KEY, cursor TEXT NOT NULL);
`)
const insertMessage = database.prepare('INSERT INTO messages VALUES (?, ?, ?, ?, ?)')
const saveCursor = database.prepare('REPLACE INTO position VALUES (1, ?)')
const stored = database.prepare('SELECT cursor FROM position').get() as { cursor: string } | undefined

function commit(items: readonly ConsumedItem[]): void {
  const lines: string[] = []
  database.exec('BEGIN')
  for (const item of items) {
    if (item.kind === 'skipped') lines.push(`skipped message ${item.number}: ${item.reason}`)
    if (item.kind !== 'message') continue
    insertMessage.run(item.number, item.height, item.id, item.sender ?? null, item.content)
    lines.push(`stored message ${item.number} of block ${item.height}`)
  }
  saveCursor.run(JSON.stringify(items.at(-1)?.cursor))
  database.exec('COMMIT')
  if (lines.length > 0) console.log(lines.join('\n'))
}

const items: ConsumedItem[] = []
for await (const item of diseq.consume({
  namespace: values.namespace,
  cursor: stored?.cursor,
  sendersFile: values.senders,
  to: values.until === undefined ? undefined : Number(values.until),
})) {
  items.push(item)
  // A commit waits for the disk, so one for each message would be far slower than the chain. Every page ends with a
  // progress item, so no message waits for a later one.
  if (item.kind === 'progress') commit(items.splice(0))
}
