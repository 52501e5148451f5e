// A program that runs in a sandbox: writer.ts URL TOKEN_FILE. It sends messages, each once, until its input ends. Then it
// reads the whole chain, and prints how many were acknowledged, and which of those are not final exactly once.
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../src/client/index.ts'
import { countCopies } from './copies.ts'

const [url = '', tokenFile = ''] = process.argv.slice(2)
const token = readFileSync(tokenFile, 'utf8').trim()
const pauseMs = 500
const counts = new Map<string, number>()

process.stdin.resume()
while (!process.stdin.readableEnded) {
  const id = await send().catch(() => undefined)
  if (id !== undefined) counts.set(id, 0)
  await sleep(pauseMs)
}

const client = new Client({ nodes: [{ url, token }] })
const last = [{ namespace: 'app/load', data: new TextEncoder().encode(randomUUID()) }]
const [end] = await client.send(last, { isFinalAwaited: true })
try {
  await countCopies(client.stream({ from: 1, signal: AbortSignal.timeout(120_000) }), counts, end?.id)
} finally {
  console.log(
    JSON.stringify({ acknowledged: counts.size, wrong: [...counts].filter(([, count]) => count !== 1) }),
  )
}

async function send(): Promise<string | undefined> {
  const reply = await fetch(`${url}/v1/messages`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ namespace: 'app/load', data: btoa(randomUUID()) }),
    signal: AbortSignal.timeout(5_000),
  })
  const text = await reply.text()
  return reply.status === 202 ? JSON.parse(text).ids[0] : undefined
}
