// The ledger's HTTP API, for a company's own programs. routes.py has the same one.
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Database } from 'node:sqlite'
import { buffer } from 'node:stream/consumers'
import type { ClientError, Replica } from 'diseq'

const statusOfCode: Record<string, number> = { 'key-conflict': 422 }

async function respond(
  replica: Replica<string>,
  db: Database,
  http: IncomingMessage,
): Promise<[status: number, text: string]> {
  const { pathname, searchParams: query } = new URL(http.url ?? '/', 'http://localhost')
  const [route, key] = [`${http.method} ${pathname}`, query.get('key')]
  if (key && /^PUT \/(members|payments\/[A-Z]{3})$/.test(route))
    return [200, await replica.submit({ namespace: `ledger${pathname}`, data: await buffer(http) }, { key })]
  if (route === 'GET /') {
    await replica.caughtUp({ timeoutMs: 5_000 })
    const rows = db.prepare('SELECT * FROM balances ORDER BY currency, name').all()
    return [200, rows.map((row) => Object.values(row).join(' ')).join('\n')]
  }
  if (route === 'GET /digest' && /^\d+$/.test(query.get('number') ?? ''))
    return [200, JSON.stringify(replica.digest(Number(query.get('number'))))]
  if (route === 'GET /compare' && query.get('with')) {
    const other = async (at: number) => (await fetch(`${query.get('with')}/digest?number=${at}`)).json()
    const { result, number } = await replica.compare(other)
    return [200, `${result} at message ${number}`]
  }
  return [
    400,
    'expected PUT /members?key=KEY or /payments/EUR?key=KEY, or GET /, /digest?number=N or /compare?with=URL',
  ]
}

export async function serve(replica: Replica<string>, db: Database, port: number): Promise<void> {
  const server = createServer(async (http, response) => {
    const [status, text] = await respond(replica, db, http).catch(
      ({ code, status, message }: ClientError) =>
        [statusOfCode[code] ?? (status === 413 ? 413 : 503), message] as const,
    )
    response.writeHead(status).end(`${text}\n`)
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  console.log(`Caught up; serving http://127.0.0.1:${(server.address() as AddressInfo).port}`)
}
