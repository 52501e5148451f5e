// Signs the orders and cancellations that it reads from standard input, and sends them in that order
// (docs/guides/order-book.md). A line is "ID buy|sell QUANTITY PRICE", or "ID cancel ORDER_ID".
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { connect } from 'diseq'

const { values } = parseArgs({
  options: {
    key: { type: 'string', default: 'trader.key' },
    'valid-for': { type: 'string', default: '3600' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
  },
})
const diseq = await connect({ nodes: values.node, genesisFile: values.genesis, keyFile: values.key })

function requestOf(line: string) {
  const [id, type, first, second] = line.trim().split(/\s+/)
  if (type === 'cancel') return { id, type, order: first }
  const validUntil = Date.now() + 1000 * Number(values['valid-for'])
  return { id, type, quantity: Number(first), price: Number(second), validUntil }
}

async function* signedRequests() {
  for await (const line of createInterface({ input: process.stdin }))
    if (line.trim() !== '') yield diseq.sign({ namespace: 'market/tea', json: requestOf(line) })
}

const sent = await diseq.sendMany(signedRequests(), { wait: 'final' })
console.log(`${sent.length} final`)
await diseq.close()
