// The table of docs/internals/reliability.md: damages one file of a real node, and finds out what the node does. Whatever that is,
// no answer may be wrong.
import assert from 'node:assert/strict'
import {
  closeSync,
  cpSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { checkHome } from '../../../src/node/check/check.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { dataKey } from '../../../src/proofs/index.ts'
import { liveFilesOf, parseLog } from '../../../src/state/storage/leveldb/log.ts'
import { finalize, waitForMesh } from '../cluster.ts'
import { defer, type TestScope, tempDir } from '../scope.ts'
import { waitFor } from '../wait.ts'
import { ask } from './ask.ts'
import {
  type ChainKind,
  largeBlocks,
  latestTexts,
  makeTemplate,
  nodesIn,
  questionsOf,
  sendLatest,
  type Template,
  textOf,
} from './homes.ts'
import { type Outcome, outcomeOf, settle } from './outcome.ts'

export const damages = [
  'bit in a key',
  'bit in a value',
  'overwritten',
  'truncated',
  'missing',
  'zeroed',
  'EIO',
] as const
type Damage = (typeof damages)[number]

export interface Cell {
  readonly file: keyof typeof files
  readonly damage: Damage
  readonly validators: 1 | 4
  readonly moment: 'startup' | 'running'
}

/** Finds an offset in a file; negative if the file has no such place.
 *  @param round names the messages that were sent last. */
type Place = (bytes: Buffer, round: string) => number

interface Target {
  readonly chain: ChainKind
  /** Matches the file's path within the database. */
  readonly name: RegExp
  /** Undefined if the file holds only values. */
  readonly key?: Place
  readonly value: Place
}

const first =
  (wanted: string, offset = 0): Place =>
  (bytes) =>
    bytes.includes(wanted) ? bytes.indexOf(wanted) + offset : -1
const at =
  (offset: number): Place =>
  (bytes) =>
    offset < bytes.length ? offset : -1
const leafKey = (text: string) => Buffer.from(dataKey(Buffer.from(text)), 'hex')
/** Earlier versions of a page are no longer read. */
const leaf =
  (text: string, offset: number): Place =>
  (bytes) =>
    bytes.includes(leafKey(text)) ? bytes.lastIndexOf(leafKey(text)) + offset : -1
const latest: Place = (bytes, round) => bytes.indexOf(latestTexts(round)[1]?.slice(700, 720) ?? '')
const large = (height: number) => first(textOf(`large ${height}`, 100_000).slice(50_000, 50_020))
/** In the record of a namespace's newest positions. LevelDB's suffix of its key starts with 1, and only its copy follows. */
const head =
  (offset: number): Place =>
  (bytes) => {
    const key = `${textOf('namespace 1', 12)}\x01`
    return bytes.includes(key) ? bytes.lastIndexOf(key, bytes.lastIndexOf(key) - 1) + offset : -1
  }
/** An id, and its position. */
const entry = { key: at(20_500), value: at(20_535) }

export const files = {
  'LevelDB table': { chain: 'small', name: /\.ldb$/, key: first('genesis'), value: first(textOf('20')) },
  'LevelDB log': {
    chain: 'small',
    name: /\.log$/,
    key: (bytes, round) => bytes.indexOf('\x01tip', latest(bytes, round)),
    value: latest,
  },
  'LevelDB manifest': {
    chain: 'small',
    name: /^MANIFEST/,
    key: first('checked-from'),
    value: first('Bytewise'),
  },
  'value file, old block': { chain: 'small', name: /values.1100/, value: large(largeBlocks.old) },
  'value file, recent block': { chain: 'small', name: /values.1100/, value: large(largeBlocks.recent) },
  'pages of a closed trie': {
    chain: 'forest',
    name: /\.pages$/,
    key: leaf('1/0', 0),
    value: leaf('1/0', 40),
  },
  'pages of the first trie': {
    chain: 'small',
    name: /\.pages$/,
    key: leaf('30/0', 0),
    value: leaf('30/0', 40),
  },
  'index run': { chain: 'small', name: /values.7002/, ...entry },
  'namespace index': { chain: 'small', name: /\.ldb$/, key: head(5), value: head(24) },
  'pruning node: ids': { chain: 'pruned', name: /values.1500/, value: at(10_000) },
  'pruning node: index run': { chain: 'pruned', name: /values.7001/, ...entry },
} satisfies Record<string, Target>

/** If a read is under way when a compaction ends, LevelDB keeps the old tables until the next one. It never opens them,
 *  but a rebuild would find a second copy of the data there. */
function removeObsoleteTables(database: string): void {
  const read = (file: string) => readFileSync(join(database, file))
  const { tables } = liveFilesOf(parseLog(read(read('CURRENT').toString().trim())))
  for (const name of readdirSync(database).filter((each) => each.endsWith('.ldb'))) {
    const number = Number.parseInt(name, 10)
    // A newer table may be the output of a running compaction.
    if (!tables.has(number) && number < Math.max(...tables.keys()))
      rmSync(join(database, name), { force: true })
  }
}

function inflict(
  { file, damage }: Cell,
  { home, round, badDisk }: { home: string; round: string; badDisk: string },
) {
  const target: Target = files[file]
  const { database } = homePaths(home)
  const place = (damage === 'bit in a key' ? target.key : target.value) ?? assert.fail('it has no keys')
  const offsetIn = (path: string) => place(readFileSync(path), round)
  removeObsoleteTables(database)
  const paths = readdirSync(database, { recursive: true, encoding: 'utf8' })
    .filter((name) => target.name.test(name))
    .map((name) => join(database, name))
  const path = paths.sort().find((each) => offsetIn(each) >= 0) ?? assert.fail(`no ${file} has the place`)
  const offset = offsetIn(path)
  const overwrite = (bytes: Uint8Array, at: number) => {
    const descriptor = openSync(path, 'r+')
    writeSync(descriptor, bytes.subarray(0, statSync(path).size - at), 0, undefined, at)
    closeSync(descriptor)
  }
  const sector = offset - (offset % 4_096)
  if (damage === 'missing') rmSync(path)
  else if (damage === 'truncated') truncateSync(path, offset)
  else if (damage === 'overwritten') overwrite(Buffer.from(textOf('garbage', 16)), offset)
  else if (damage === 'zeroed') overwrite(new Uint8Array(4_096), sector)
  else if (damage === 'EIO')
    writeFileSync(badDisk, JSON.stringify({ inode: statSync(path).ino, offset: sector }))
  else overwrite(Uint8Array.of((readFileSync(path)[offset] ?? 0) ^ 4), offset)
}

/** Runs cells on copies of homes that it makes once. */
export class Table {
  readonly #scope: TestScope
  readonly #templates = new Map<string, Promise<Template>>()

  constructor(scope: TestScope) {
    this.#scope = scope
    // Within a test, `after` would end the templates with that test.
    defer(scope, () => this.#templates.clear())
  }

  /** Nodes on a copy of a template, not yet started. */
  async copy(scope: TestScope, kind: ChainKind, validators: number) {
    const name = `${kind} ${validators}`
    const making = this.#templates.get(name) ?? makeTemplate(this.#scope, kind, validators)
    this.#templates.set(name, making)
    const template = await making
    const folder = tempDir(scope)
    cpSync(template.folder, folder, { recursive: true })
    return { ...(await nodesIn(scope, folder, template.chain)), questions: [...template.questions] }
  }

  async run(scope: TestScope, cell: Cell & { readonly outcome?: Outcome }): Promise<Outcome> {
    const { damaged, peers, all, badDisk, questions } = await this.copy(
      scope,
      files[cell.file].chain,
      cell.validators,
    )
    const { home } = damaged
    const endErrors = async () => {
      if (cell.damage !== 'EIO') return
      await waitFor('the node has met the error', () =>
        damaged.log.some((line) => /EIO.*; check the disk/.test(line)),
      )
      await ask(damaged, questions)
      rmSync(badDisk)
    }
    if (cell.moment === 'startup') {
      inflict(cell, { home, round: 'template', badDisk })
      await Promise.all(peers.map((node) => node.start()))
      await Promise.all([damaged.start(), endErrors()])
    } else {
      await Promise.all(all.map((node) => node.start()))
      await waitForMesh(all, all)
      questions.push(...(await questionsOf(damaged, await sendLatest('running', all))))
      inflict(cell, { home, round: 'running', badDisk })
      await endErrors()
    }
    await ask(damaged, questions)
    const isIntact = await settle(damaged, peers.length === 0, () => ask(damaged, questions))
    if (!isIntact) {
      const failed = await ask(damaged, questions)
      // Unless it lacks its latest blocks, the node serves the rest and keeps voting.
      const { isReady } = await damaged.json<{ isReady: boolean }>('/v1/status')
      if (isReady) await finalize('after the damage', damaged, all)
      assert(!isReady || failed.length < questions.length / 2, `${failed.length} requests failed`)
      assert.equal(cell.outcome ?? 'error', 'error', damaged.tail(20))
      return 'error'
    }
    const outcome = outcomeOf(cell, damaged.log.join('\n'))
    await finalize('after the damage', damaged, all)
    await Promise.all(all.map((node) => node.stop()))
    // Replaying a closed trie takes longer than the rest of the cell.
    if (files[cell.file].chain !== 'forest')
      assert.deepEqual((await checkHome({ home })).problems, [], damaged.tail(20))
    return outcome
  }
}

/** The cells of the table in docs/internals/reliability.md, with the outcome that it states. */
export function documentedCells(): (Cell & { readonly outcome: Outcome })[] {
  const text = readFileSync(new URL('../../../docs/internals/reliability.md', import.meta.url), 'utf8')
  const rows = text.split('\n').map((line) => line.split(/ ?\| ?/).slice(1, -1))
  return ([1, 4] as const).flatMap((validators) =>
    (Object.keys(files) as Cell['file'][]).flatMap((file) => {
      // The second table, for one validator, has only the rows that differ.
      const found = rows.filter(([name]) => name === file)
      const row = found.at(validators === 1 ? -1 : 0) ?? assert.fail(`no row for ${file}`)
      return damages.flatMap((damage, column) => {
        const [startup, running = startup] = row[column + 1]?.split(' / ') ?? []
        const outcomes = { startup, running } as Record<Cell['moment'], Outcome | '–'>
        return (['startup', 'running'] as const).flatMap((moment) => {
          const outcome = outcomes[moment]
          return outcome === '–' ? [] : [{ file, damage, validators, moment, outcome }]
        })
      })
    }),
  )
}

export function titleOf({ file, damage, validators, moment }: Cell): string {
  return `${file}, ${damage}, ${moment === 'startup' ? 'at startup' : 'while running'}, ${validators} validator${validators > 1 ? 's' : ''}`
}
