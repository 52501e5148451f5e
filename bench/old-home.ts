// Measures whether an old node works like a new one. It compares a small home of one-message blocks with a large one, and
// with the large one beside stand-ins for a year's tables. Then it restores the large one from a backup. Linux only. Run,
// after `npm run build`:
// node bench/old-home.ts --homes FOLDER [--small 100000] [--large 1000000] [--tables N] [--rounds 15] [--port FIRST]
// The homes are built once, in about half an hour, and kept unchanged in FOLDER. An interrupted build resumes.
// --build stops after that. --main FILE measures another build's command, without the backup. --disk prints the disk
// usage by load instead.
import { execFileSync } from 'node:child_process'
import { cpSync, linkSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { freePorts } from '../src/cli/commands/bench/bench-network.ts'
import { homePaths } from '../src/state/home/home.ts'
import { tableBytes } from '../src/state/storage/leveldb/database.ts'
import { backUpUnderLoad } from './old-home/backup-load.ts'
import { buildHomes } from './old-home/build.ts'
import { printDiskTable } from './old-home/disk.ts'
import { MeasuredNode } from './old-home/measured-node.ts'
import { addStandIns } from './old-home/stand-ins.ts'
import './steal-time.ts'

/** At 20 blocks/s. */
const yearBytes = 1.5e12
const names = ['small', 'large', 'year']
const [starts, scrapes, roundBlocks, warmUpBlocks] = [3, 9, 100, 300]

const { values } = parseArgs({
  options: {
    homes: { type: 'string' },
    small: { type: 'string', default: '100000' },
    large: { type: 'string', default: '1000000' },
    tables: { type: 'string', default: String(Math.round(yearBytes / tableBytes)) },
    rounds: { type: 'string', default: '15' },
    port: { type: 'string' },
    main: { type: 'string' },
    build: { type: 'boolean' },
    disk: { type: 'boolean' },
  },
})
const { homes, small, large, main = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url)) } = values
if (homes === undefined) throw new Error('--homes FOLDER is required')
mkdirSync(homes, { recursive: true })
if (values.disk) await printDiskTable(homes)
else await buildHomes(homes, [...new Set([small, large])].map(Number))
if (!values.disk && !values.build) await measure(homes)

async function measure(kept: string): Promise<void> {
  const folder = mkdtempSync(join(kept, 'run-'))
  const port = Number(values.port ?? (await freePorts(8)))
  const nodes = names.map((name, at) => new MeasuredNode(main, join(folder, name), port + 2 * at))
  try {
    for (const [name, blocks] of Object.entries({ small, large, year: large }))
      clone(join(kept, blocks), join(folder, name))
    await addStandIns(homePaths(join(folder, 'year')).database, Number(values.tables), tableBytes)
    console.log(
      `| | ${small} blocks | ${large} blocks | and ${values.tables} tables |\n| --- | ---: | ---: | ---: |`,
    )
    await measureStarts(nodes)
    await measureBlocks(nodes)
    await measureScrapes(nodes)
    if (values.main === undefined) await measureRestore(folder, nodes, port + 6)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(folder, { recursive: true })
  }
}

/** Shares the tables, which never change. */
function clone(home: string, copy: string): void {
  const filter = (from: string, to: string) => {
    if (from.endsWith('.ldb')) linkSync(from, to)
    return !from.endsWith('.ldb')
  }
  cpSync(home, copy, { recursive: true, filter })
}

async function measureStarts(nodes: readonly MeasuredNode[]): Promise<void> {
  const runs = await inTurns(nodes, starts, async (node) => {
    await node.stop()
    return { ms: await msOf(() => node.start()), mib: node.peakMib }
  })
  printRow('start until ready, ms', runs, (own) =>
    quantile(
      own.map(({ ms }) => ms),
      0.5,
    ),
  )
  printRow('peak memory of a start, MiB', runs, (own) =>
    quantile(
      own.map(({ mib }) => mib),
      0.5,
    ),
  )
}

async function measureBlocks(nodes: readonly MeasuredNode[]): Promise<void> {
  await inTurns(nodes, warmUpBlocks, (node) => node.finalize())
  const runs = await inTurns(nodes, Number(values.rounds), async (node) => {
    const { cpuMs } = node
    const times: number[] = []
    while (times.length < roundBlocks) times.push(await msOf(() => node.finalize()))
    return { times, cpuMs: (node.cpuMs - cpuMs) / roundBlocks }
  })
  printRow('CPU per block, ms', runs, (own) => own.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / own.length)
  for (const [name, share] of Object.entries({ p50: 0.5, p99: 0.99, maximum: 1 }))
    printRow(`finality, ${name}, ms`, runs, (own) =>
      quantile(
        own.flatMap(({ times }) => times),
        share,
      ),
    )
}

async function measureScrapes(nodes: readonly MeasuredNode[]): Promise<void> {
  const runs = await inTurns(nodes, scrapes, async (node) => {
    node.resetPeak()
    const { peakMib } = node
    return { ms: await msOf(() => node.scrape()), mib: node.peakMib - peakMib }
  })
  printRow('scrape, ms', runs, (own) =>
    quantile(
      own.map(({ ms }) => ms),
      0.5,
    ),
  )
  printRow('most memory that a scrape added, MiB', runs, (own) => Math.max(...own.map(({ mib }) => mib)))
}

/** The backup is copied first, as if from another disk. */
async function measureRestore(folder: string, nodes: readonly MeasuredNode[], port: number): Promise<void> {
  const [backup, copy, home] = [join(folder, 'large-backup'), join(folder, 'copy'), join(folder, 'restored')]
  const diseq = (...args: string[]) => execFileSync(process.execPath, [main, ...args], { stdio: 'pipe' })
  const report = async (what: string, action: () => unknown) =>
    console.log(`${what}: ${((await msOf(action)) / 1_000).toFixed(1)} s`)
  console.log()
  for (const [at, running] of nodes.entries()) {
    const source = join(folder, names[at] ?? '')
    const args = [main, 'backup', `${source}-backup`, '--home', source, '--database']
    console.log(`backup of the ${names[at]} home at 100 messages/s: ${await backUpUnderLoad(running, args)}`)
  }
  await Promise.all(nodes.map((node) => node.stop()))
  await report('copying the backup', () => cpSync(backup, copy, { recursive: true }))
  const node = new MeasuredNode(main, home, port)
  await report('from that copy to a signed block', async () => {
    diseq('restore', copy, '--home', home)
    // An only validator has no peer to tell it what it has signed.
    diseq('signing', 'resume', '--now', '--yes', '--home', home)
    await node.start()
    await node.finalize()
  }).finally(() => node.stop())
}

/** The nodes take turns, so that a change in the machine's speed affects all alike. @returns the results by node. */
async function inTurns<T>(
  nodes: readonly MeasuredNode[],
  count: number,
  action: (node: MeasuredNode) => Promise<T>,
): Promise<T[][]> {
  const results = nodes.map((): T[] => [])
  for (let turn = 0; turn < count; turn += 1)
    for (const [at, node] of nodes.entries()) results[at]?.push(await action(node))
  return results
}

async function msOf(action: () => unknown): Promise<number> {
  const startMs = performance.now()
  await action()
  return performance.now() - startMs
}

function quantile(figures: readonly number[], share: number): number {
  return figures.toSorted((a, b) => a - b)[Math.ceil(share * figures.length) - 1] ?? Number.NaN
}

/** Adds each figure's ratio to the first. */
function printRow<T>(name: string, runs: readonly T[], figureOf: (own: T) => number): void {
  const [first = 0, ...others] = runs.map(figureOf)
  const cells = others.map(
    (figure) => `${figure.toFixed(1)}${first >= 1 ? ` (${(figure / first).toFixed(2)}×)` : ''}`,
  )
  console.log(`| ${[name, first.toFixed(1), ...cells].join(' | ')} |`)
}
