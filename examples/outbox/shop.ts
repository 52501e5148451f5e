// The shop's service (docs/guides/outbox.md). `PUT /orders/ID` stores an order and its event in one transaction, so it
// works while DISEQ is unreachable. relay.ts publishes the events.
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { connect } from 'diseq'
import pg from 'pg'
import { relay } from './relay.ts'

const { values } = parseArgs({
  options: {
    database: { type: 'string', default: 'postgresql:///shop' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    key: { type: 'string', default: 'shop.key' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    port: { type: 'string', default: '7071' },
    'token-file': { type: 'string' },
  },
})

/** Below the network's limit for a message. An event that no node accepts would block the later ones of its namespace. */
const eventBytesMax = 100_000

const pool = new pg.Pool({ connectionString: values.database })
// PostgreSQL ends connections when it restarts, fails over or finds them idle. The pool replaces them, and a query on one
// fails by itself, but an event without a listener would end the process.
pool.on('error', () => {})
pool.on('connect', (db) => db.on('error', () => {}))
await pool.query(`
  CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, details text NOT NULL);
  CREATE TABLE IF NOT EXISTS outbox (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, namespace text NOT NULL, event text NOT NULL, signed text
  );
`)

/** Resolves with false if the order exists already, so that a caller may repeat its request. */
async function placeOrder(id: string, details: string, event: string): Promise<boolean> {
  const db = await pool.connect()
  try {
    await db.query('BEGIN')
    const { rowCount } = await db.query('INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING', [
      id,
      details,
    ])
    if (rowCount === 1)
      await db.query("INSERT INTO outbox (namespace, event) VALUES ('shop/orders', $1)", [event])
    await db.query('COMMIT')
    db.release()
    return rowCount === 1
  } catch (error) {
    // Closing the connection rolls its transaction back.
    db.release(true)
    throw error
  }
}

async function respond(request: IncomingMessage): Promise<[status: number, text: string]> {
  const id = /^\/orders\/([\w-]{1,64})$/.exec(request.url ?? '')?.[1]
  if (request.method !== 'PUT' || id === undefined) return [404, 'use PUT /orders/ID']
  if (!(Number(request.headers['content-length']) <= eventBytesMax))
    return [413, `expected a Content-Length of at most ${eventBytesMax}`]
  const body = await buffer(request)
  const details = body.toString()
  if (details.includes('\0') || !body.equals(Buffer.from(details))) return [400, 'expected UTF-8 text']
  const event = JSON.stringify({ order: id, details })
  if (Buffer.byteLength(event) > eventBytesMax) return [413, 'the order is too large']
  if (await placeOrder(id, details, event)) return [201, 'placed']
  const same = await pool.query('SELECT FROM orders WHERE id = $1 AND details = $2', [id, details])
  return same.rowCount === 1 ? [200, 'placed already'] : [409, 'another order has this id']
}

const diseq = await connect({
  nodes: values.node,
  genesisFile: values.genesis,
  keyFile: values.key,
  tokenFile: values['token-file'],
})

const server = createServer(async (request, response) => {
  const [status, text] = await respond(request).catch((error: unknown) => [500, String(error)] as const)
  response.writeHead(status).end(`${text}\n`)
}).listen(Number(values.port), '127.0.0.1', () =>
  console.log(`Serving http://127.0.0.1:${(server.address() as AddressInfo).port}`),
)

for (;;) {
  let db: pg.PoolClient | undefined
  try {
    db = await pool.connect()
    await relay(diseq, db)
  } catch (error) {
    console.error(`the relay lost its database, and will reconnect: ${error}`)
    db?.release(true)
    await sleep(1_000)
  }
}
