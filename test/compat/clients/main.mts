// Uses the types that openapi-typescript made of /openapi.json, and prints the lines that test/compat/generated-clients.test.ts
// expects.
import createClient from 'openapi-fetch'
import type { paths } from './api.d.ts'

const headers = { authorization: `Bearer ${process.argv[3]}` }
const client = createClient<paths>({ baseUrl: process.argv[2] ?? '', headers })

async function read<T>(reply: Promise<{ data?: T; error?: { detail: string } }>): Promise<T> {
  const { data, error } = await reply
  if (data === undefined) throw new Error(error?.detail)
  return data
}

const body = [{ data: btoa('from TypeScript'), timestamp: 4_000_000_000 }]
const sent = await read(client.POST('/v1/messages', { params: { query: { wait: 'final' } }, body }))
const blockAt = (height: string) => read(client.GET('/v1/blocks/{height}', { params: { path: { height } } }))
const block = await blockAt('latest')
const status = await read(client.GET('/v1/status'))
const trie = await read(client.GET('/v1/trie/{key}/proof', { params: { path: { key: '00'.repeat(32) } } }))
const message = block.messages[0]
console.log(
  JSON.stringify({
    startedAt: status.startedAt,
    id: sent.ids[0],
    state: sent.messages?.[0]?.state,
    timestamp: message?.timestamp,
    data: atob(message?.data ?? ''),
    time: block.time,
    genesisTime: (await blockAt('0')).time,
    isAbsent: 'absent' in trie.proof && trie.proof.absent,
  }),
)
