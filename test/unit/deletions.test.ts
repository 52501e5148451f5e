// Holds the table in deletions.md to the source.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')
const sources = globSync('**/*.ts', {
  cwd: join(root, 'src'),
  exclude: ['explorer/**', 'simulation/**'],
}).map((file) => ({
  file: file.replaceAll('\\', '/'),
  code: readFileSync(join(root, 'src', file), 'utf8').replace(/^\s*(\/\/|\/?\*).*$/gm, ''),
}))

const destructive = [
  /(?<!function )\b(rm|rmdir|unlink|rename|f?truncate|writeFile|copyFile|cp|replaceFile|writeAll)(Sync)?\((?!1,)/,
  /\bopen(Sync)?\(.*[,?] 'w\+?'/,
  /(?<!readonly )type: 'del'/,
]

test('every file that deletes or overwrites stored data has a row in deletions.md, with the reason why it may', () => {
  const found = sources.filter(({ code }) => destructive.some((pattern) => pattern.test(code)))
  const table = readFileSync(join(import.meta.dirname, 'deletions.md'), 'utf8')
  const listed = table.match(/^\|[^|]*/gm)?.flatMap((cell) => cell.match(/[\w/-]+\.ts/g) ?? []) ?? []
  // These overwrite by ordinary writes to the database, which no pattern finds.
  const repairs = ['state/storage/chain-repair.ts', 'state/storage/message-index/repair.ts']
  assert.deepEqual([...found.map(({ file }) => file), ...repairs].sort(), listed.sort())
})

test('code that handles a home does not use existsSync, which takes an I/O error for absence', () => {
  const users = sources.filter(
    ({ file, code }) =>
      /^(state\/(storage|home)|node\/(process|check))\//.test(file) && /\bexistsSync\b/.test(code),
  )
  // In these, a wrong answer costs no data.
  const harmless = [
    'node/process/settings/config-watch.ts',
    'state/home/guards.ts',
    'state/home/text.ts',
    'state/storage/whole-file.ts',
  ]
  assert.deepEqual(
    users.map(({ file }) => file).filter((file) => !harmless.includes(file)),
    [],
  )
})

test('only the signing number and the scratch database of a check are written without fsync', () => {
  const users = sources.filter(({ code }) => code.includes('sync: false')).map(({ file }) => file)
  assert.deepEqual(users.sort(), ['node/check/scratch.ts', 'state/storage/chain-store.ts'])
})

test('a running node leaves its writes to the thread pool, because a frozen file system blocks them', () => {
  const blocking =
    /\b(write|writeFile|appendFile|replaceFile|makeFolder|mkdir|rm|unlink|rename|f?truncate|fsync|fdatasync)Sync\(/
  const users = sources.filter(
    ({ file, code }) =>
      !/^(cli|state\/home|node\/check|client\/testing|state\/storage\/backup)\//.test(file) &&
      blocking.test(code),
  )
  // These write only while a process starts or stops, or define the calls for commands.
  assert.deepEqual(users.map(({ file }) => file).sort(), [
    'node/process/accounts/accounts-watch.ts',
    'node/process/signing/signer-process.ts',
    'state/storage/leveldb/database.ts',
    'state/storage/whole-file.ts',
  ])
})
