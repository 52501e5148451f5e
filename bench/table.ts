// Prints the comparisons of docs/performance.md: `node bench/table.ts DIR [SETUP…]`, after `npm run build` and with `cometbft`
// and `nats-server` on the PATH. It measures the setups (table/setups.ts) whose results are not in DIR yet.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Turn } from './compare/ratios.ts'
import type { SyncFigures } from './compare/sync.ts'
import { rowsOf, syncRowsOf, syncTableHead, tableHead, tailTableHead } from './table/rows.ts'
import { setups } from './table/setups.ts'

const compare = fileURLToPath(new URL('./compare.ts', import.meta.url))
const [directory, ...names] = process.argv.slice(2)
if (directory === undefined || names.some((name) => setups[name] === undefined)) {
  console.error(`Usage: node bench/table.ts DIR [${Object.keys(setups).join('|')}]…`)
  process.exit(2)
}

const [mainRows, tailRows, syncRows]: [string[], string[], string[]] = [[], [], []]
for (const [name, setup] of Object.entries(setups)) {
  if (names.length > 0 && !names.includes(name)) continue
  const output = join(directory, name)
  const results = join(output, 'compare.json')
  // On a virtual disk, a system's own synced writes come with up to 5% of steal time.
  const args = [
    compare,
    ...setup.options.split(' '),
    '--rounds',
    '3',
    '--steal-max',
    '10',
    '--output',
    output,
  ]
  if (!existsSync(results)) execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] })
  const { turns, syncs } = JSON.parse(readFileSync(results, 'utf8')) as {
    turns: Turn[]
    syncs: SyncFigures[]
  }
  const rows = setup.isTail ? tailRows : mainRows
  rows.push(...rowsOf(setup, turns))
  syncRows.push(...syncRowsOf(setup, syncs))
}
printTable(tailTableHead, tailRows)
printTable(tableHead, mainRows)
printTable(syncTableHead, syncRows)

function printTable(head: readonly string[], rows: readonly string[]): void {
  if (rows.length > 0) console.log([...head, ...rows, ''].join('\n'))
}
