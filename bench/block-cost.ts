// Network cost of four validators on this machine: packets, signature checks and duplicate frames per block and
// validator under load.
//
//   node bench/block-cost.ts
import { setTimeout as sleep } from 'node:timers/promises'
import { aLocalNetwork } from '../test/support/local-network.ts'
import { metricIn } from '../test/support/metric.ts'

const warmUpMs = 2_000
const measuredMs = 10_000
const counters = {
  blocks: 'diseq_chain_blocks_total{way="voting"}',
  packets: 'diseq_network_events_total{event="direct_packets_out"}',
  checks: 'diseq_network_signatures_verified_total',
  duplicates: 'diseq_network_events_total{event="frames_in_again"}',
}

await using cleanup = new AsyncDisposableStack()
const { addresses } = await aLocalNetwork({ after: (end) => cleanup.defer(end) })

let isBusy = true
// One client per node waits for each of its messages, so every block has some.
const clients = addresses.map(async (address) => {
  const headers = { 'content-type': 'application/json' }
  while (isBusy) {
    const data = Buffer.from(crypto.getRandomValues(new Uint8Array(200))).toString('base64')
    const request = { method: 'POST', headers, body: JSON.stringify({ data }) }
    await (await fetch(`${address}/v1/messages?wait=final`, request)).text()
  }
})
const busy = await measure()
isBusy = false
await Promise.all(clients)
if (busy('blocks') === 0) throw new Error('no block became final')
for (const name of ['packets', 'checks', 'duplicates'] as const)
  console.log(`${name} per block and validator: ${(busy(name) / busy('blocks')).toFixed(1)}`)

/** Returns the increase of each counter, summed over all nodes. */
async function measure(): Promise<(name: keyof typeof counters) => number> {
  const scrape = () => Promise.all(addresses.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  await sleep(warmUpMs)
  const before = await scrape()
  await sleep(measuredMs)
  const after = await scrape()
  const sum = (texts: string[], series: string) =>
    texts.filter((text) => text.includes(series)).reduce((total, text) => total + metricIn(text, series), 0)
  return (name) => {
    const series = counters[name]
    // A series appears with its first event, and only duplicates may never happen.
    if (name !== 'duplicates' && sum(after, series) === 0) throw new Error(`no node reports ${series}`)
    return sum(after, series) - sum(before, series)
  }
}
