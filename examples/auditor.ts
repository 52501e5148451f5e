// An independent auditor. It follows the headers of all given nodes without trusting any, and checks the receipts that
// clients got (`POST /v1/messages?receipt=true`). It reports
// - a fork (two final blocks at one height), with the evidence (exit 3);
// - receipts whose messages are not final within a number of blocks (exit 4).
//
// npx node examples/auditor.ts --genesis .diseq/node0/genesis.json --node http://127.0.0.1:8080 --receipts receipts.jsonl
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { connect, ForkError, type ReceiptBody, VerifiedClient, verifyReceipt } from 'diseq'
import { LightClient } from 'diseq/light'

const { values } = parseArgs({
  options: {
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    /** File with one receipt per line, or the response that contained it. */
    receipts: { type: 'string' },
    /** Number of blocks within which an acknowledged message must be final. */
    patience: { type: 'string', default: '20' },
    /** Exits after this block. */
    until: { type: 'string' },
    evidence: { type: 'string', default: 'fork.json' },
  },
})
const { trust, options } = await connect({
  nodes: values.node,
  genesisFile: values.genesis,
  tokenFile: process.env.DISEQ_TOKEN_FILE || undefined,
})
const light = new LightClient({ ...options, pollMs: 200, crossCheckMs: 1_000 })
const client = new VerifiedClient(options)
const until = values.until === undefined ? Number.POSITIVE_INFINITY : Number(values.until)
const patience = Number(values.patience)

function readReceipts(path: string): ReceiptBody[] {
  const lines = readFileSync(path, 'utf8').split('\n')
  return lines.flatMap((line, at) => {
    if (line.trim() === '') return []
    const verdict = verifyReceipt({ trust, receipt: receiptOf(line) })
    if (verdict.ok) return [verdict]
    console.log(`line ${at + 1}: invalid receipt (${verdict.reason})`)
    return []
  })
}

function receiptOf(line: string): unknown {
  try {
    const value = JSON.parse(line) as { receipt?: unknown }
    return value.receipt ?? value
  } catch {
    // The verifier reports what is wrong with it.
    return line
  }
}

/** Acknowledged messages that are not final yet, with the height of their receipt. */
const open = new Map<string, number>()
for (const { ids, finalHeight } of values.receipts === undefined ? [] : readReceipts(values.receipts)) {
  for (const id of ids) open.set(id, finalHeight)
}
const promisedCount = open.size

async function lookAfter(height: number): Promise<void> {
  for (const [id, promisedAt] of open) {
    const proven = await client.message(id)
    if (proven !== undefined) {
      console.log(`${id}: final, ${proven.block.header.height}/${proven.index}`)
      open.delete(id)
    } else if (height > promisedAt + patience) {
      console.log(`${id}: acknowledged at height ${promisedAt}, still not final at ${height}`)
      process.exitCode = 4
      open.delete(id)
    }
  }
}

try {
  for await (const { header } of light.followHeaders()) {
    // Checks receipts only at the latest block, because earlier blocks predate the start of the audit.
    if (header.height === light.tip.height) await lookAfter(header.height)
    if (header.height >= until) break
  }
  await light.crossCheck()
  const keptCount = promisedCount - open.size
  console.log(
    `audited to block ${light.tip.height}: one chain, ${keptCount} of ${promisedCount} acknowledged messages accounted for`,
  )
} catch (error) {
  if (!(error instanceof ForkError)) throw error
  writeFileSync(values.evidence, `${JSON.stringify(error.evidence)}\n`)
  console.log(`${error.message}: ${values.evidence}`)
  process.exitCode = 3
}
