// One company's replica of the ledger, with an HTTP API for its own programs (docs/guides/replicated-application.md).
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { DatabaseSync } from 'node:sqlite'
import { buffer } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import {
  Client,
  type ClientError,
  consume,
  type MessageItem,
  senderOfKey,
  trustGenesis,
  VerifiedClient,
} from 'diseq'
import { apply, namespaces } from './rules.ts'

const { values } = parseArgs({
  options: {
    /** Signs with NAME.key, and stores in NAME.sqlite. */
    company: { type: 'string', default: 'acme' },
    /** A file with the first member's public key and name. Every company must have the same. */
    founder: { type: 'string', default: 'founder.txt' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    port: { type: 'string', default: '7071' },
  },
})
const genesis = trustGenesis(readFileSync(values.genesis))
if (!genesis.ok) throw new Error(`${values.genesis}: ${genesis.reason}`)
const network = { nodes: values.node, trust: genesis.value }
const [client, verified] = [new Client({ nodes: values.node }), new VerifiedClient(network)]
const sender = senderOfKey(readFileSync(`${values.company}.key`))

const db = new DatabaseSync(`${values.company}.sqlite`, { timeout: 5_000 })
db.exec(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'))
const commits = new EventEmitter().setMaxListeners(0)

interface SignedRequest {
  readonly content: Uint8Array
  readonly id: string
  readonly data: Uint8Array
  readonly namespace: string
  readonly timestamp: number
  readonly expiresAt: number
}

/** Signs once for each key. The message is stored before it is sent, so a repeated request sends the same one. */
async function signOnce(key: string, namespace: string, content: Uint8Array): Promise<SignedRequest> {
  const stored = () => db.prepare('SELECT * FROM requests WHERE key = ?').get(key) as unknown
  if (stored() === undefined) {
    const { id, data, timestamp, expiresAt } = await verified.sign({ namespace, data: content }, sender)
    const insert = db.prepare('INSERT OR IGNORE INTO requests VALUES (?, ?, ?, ?, ?, ?, ?)')
    insert.run(key, content, id, data, namespace, timestamp, expiresAt)
  }
  return stored() as SignedRequest
}

/** What the replica made of a request; undefined if it has not got that far. */
function outcomeOf({ id, expiresAt }: SignedRequest): string | undefined {
  const row = db.prepare('SELECT outcome FROM outcomes WHERE id = ?').get(id)
  if (row !== undefined) return String(row.outcome)
  return db.prepare('SELECT 1 FROM position WHERE height >= ?').get(expiresAt) && 'expired'
}

/** `PUT /NAMESPACE?key=KEY` responds with the outcome of its body, and `GET /` with the balances. */
async function respond(http: IncomingMessage): Promise<[status: number, text: string]> {
  const { pathname, searchParams } = new URL(http.url ?? '/', 'http://localhost')
  if (http.method === 'GET') {
    const rows = db.prepare('SELECT * FROM balances ORDER BY currency, name').all()
    return [200, rows.map((row) => Object.values(row).join(' ')).join('\n')]
  }
  const [key, namespace, content] = [searchParams.get('key'), `ledger${pathname}`, await buffer(http)]
  if (http.method !== 'PUT' || !key || !/^\/(members|payments\/[A-Z]{3})$/.test(pathname))
    return [400, 'expected PUT /members?key=KEY, or PUT /payments/CURRENCY?key=KEY']
  const request = await signOnce(key, namespace, content)
  if (request.namespace !== namespace || !content.equals(request.content))
    return [422, 'this key belongs to another request']
  if (outcomeOf(request) === undefined) await client.send(request, { isFinalAwaited: true })
  while (outcomeOf(request) === undefined) await once(commits, 'commit')
  return [200, `${outcomeOf(request)}`]
}

const server = createServer(async (http, response) => {
  const [status, text] = await respond(http).catch(
    ({ status, message }: ClientError) => [status === 413 ? 413 : 503, message] as const,
  )
  response.writeHead(status).end(`${text}\n`)
})

const position = db.prepare('SELECT cursor FROM position').get() as { cursor: string } | undefined
if (position === undefined) {
  const founder = readFileSync(values.founder, 'utf8').trim().split(/\s+/)
  db.prepare('REPLACE INTO members VALUES (?, ?)').run(...founder)
}

const page: MessageItem[] = []
for await (const item of consume({ ...network, namespaces, cursor: position?.cursor })) {
  if (item.kind === 'message') page.push(item)
  if (item.kind !== 'progress') continue
  // A page's effects and its cursor are one transaction, so the program may be killed at any moment.
  db.exec('BEGIN')
  for (const message of page.splice(0))
    db.prepare('INSERT INTO outcomes VALUES (?, ?, ?)').run(message.number, message.id, apply(db, message))
  db.prepare('REPLACE INTO position VALUES (1, ?, ?)').run(item.height, JSON.stringify(item.cursor))
  db.exec('COMMIT')
  commits.emit('commit')
  if (item.lag === 0 && !server.listening) {
    await once(server.listen(Number(values.port), '127.0.0.1'), 'listening')
    console.log(`Caught up; serving http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  }
}
