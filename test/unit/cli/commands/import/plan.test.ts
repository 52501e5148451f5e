// What `diseq import --dry-run` makes of the files that people have, and where its hints lead.
import assert from 'node:assert/strict'
import { appendFileSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { marksOf, timestampOf } from '../../../../../src/cli/commands/import/nonces.ts'
import { plannedRowsOf, planOf, startsOf } from '../../../../../src/cli/commands/import/plan.ts'
import { Snapshot } from '../../../../../src/cli/commands/import/snapshot.ts'
import { completed } from '../../../../../src/cli/commands/import/survey.ts'
import { oldImports } from '../../../../support/old-imports.ts'
import { diseq } from '../../../../support/operators.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

type Content = string | Buffer

function saved(t: TestContext, name: string, content: Content): string {
  const path = join(tempDir(t), name)
  writeFileSync(path, content)
  return path
}

/** `messages` has the first and the last, so it is complete for up to two rows. */
async function dryRun(path: string, flags: readonly string[] = []) {
  const { code, out, err } = await diseq(['import', path, '--dry-run', '--json', ...flags])
  const { rows = 0, first, last } = JSON.parse(out.trim() || '{}')
  return { code, err, rows, messages: [first, last].slice(0, rows) }
}

const latin1 = (text: string) => Buffer.from(text, 'latin1')
const orders = ['{"id":"17","item":"bolts"}', '{"id":"18","item":"nuts"}']
const ordersCsv = 'id,item\n17,bolts\n18,nuts\n'

test('--dry-run shows the layout and the messages, and writes nothing', async (t) => {
  const path = saved(t, 'a.csv', 'id;item\n17;bolts\n18;nuts\n19;\u009b2J\n')
  assert.deepEqual((await diseq(['import', path, '--dry-run'])).out.split('\n'), [
    'format:  csv, delimited by ";"',
    'columns: "id", "item"',
    'rows:    3',
    `first:   ${orders[0]}`,
    'last:    {"id":"19","item":"\\u009b2J"}',
    '',
  ])
  assert.deepEqual(readdirSync(dirname(path)), ['a.csv'])
})

test('a file whose layout is certain needs no option', async (t) => {
  const cases: [string, Content, string[]][] = [
    ['a.CSV', ordersCsv, orders],
    ['a.csv', 'Q1,sales 2026,2fa,may\n1,2,3,4\n', ['{"Q1":"1","sales 2026":"2","2fa":"3","may":"4"}']],
    ['a.csv', 'x,y\nn/a,-\n1,2\n', ['{"x":"n/a","y":"-"}', '{"x":"1","y":"2"}']],
    ['a.csv', 'address1,md5\n1 Elm St,d41d8cd9\n', ['{"address1":"1 Elm St","md5":"d41d8cd9"}']],
    ['a.jsonl', '[1,2]\n', ['[1,2]']],
    ['a.csv', 'item;price, net\nbolts;12\n', ['{"item":"bolts","price, net":"12"}']],
    ['a.csv', 'key,value\nhost,a\nport,80\n', ['{"key":"host","value":"a"}', '{"key":"port","value":"80"}']],
    ['a.csv', 'from,to\n-,-\nto,acme\n', ['{"from":"-","to":"-"}', '{"from":"to","to":"acme"}']],
    ['a.tsv', 'item, long\tnote\npipe 5"\t\\N\n', ['{"item, long":"pipe 5\\"","note":"\\\\N"}']],
    ['a.json', '[{"id": 1790123456789012345},\n2.0]', ['{"id": 1790123456789012345}', '2.0']],
    ['a.ndjson', '{"a":1}\n{"a":2}', ['{"a":1}', '{"a":2}']],
    ['a.txt', 'Hello, world\nGoodbye\n', ['Hello, world', 'Goodbye']],
    ['a.txt', '{"a":1,"b":2}\n{"a":3,"b":4}\n', ['{"a":1,"b":2}', '{"a":3,"b":4}']],
  ]
  for (const [name, content, messages] of cases)
    assert.deepEqual(await dryRun(saved(t, name, content)), {
      code: 0,
      err: '',
      rows: messages.length,
      messages,
    })
})

test('each refusal names its cause, and its hint leads to the right messages', async (t) => {
  const dittos = 'id\tnote\n17\t"\n18\t"\n'
  const unicodeText = Buffer.from('\ufeffid\titem\r\n17\t"gate\n4"\r\n', 'utf16le')
  const cases: [name: string, Content, cause: RegExp, option: string, messages: string[]][] = [
    ['a.csv.1', ordersCsv, /the name does not show the format/, '--format csv', orders],
    ['a.log', 'one\n', /the name does not show the format/, '--format lines', ['one']],
    [
      'a.csv',
      '17,bolts\n18,nuts\n',
      /line 1: .* number or date "17"/,
      '--columns NAME1,NAME2',
      orders.map((text) => text.replace('id', 'NAME1').replace('item', 'NAME2')),
    ],
    ['a.csv', 'item,2026\nbolts,5\n', /line 1: .* "2026"/, '--header', ['{"item":"bolts","2026":"5"}']],
    [
      'a.csv',
      'a,a\nb,c\n',
      /line 1: two columns/,
      '--columns NAME1,NAME2',
      ['{"NAME1":"a","NAME2":"a"}', '{"NAME1":"b","NAME2":"c"}'],
    ],
    [
      'a.csv',
      'x,y\nnone,low\n1,2\n',
      /line 2: .* second header/,
      '--header',
      ['{"x":"none","y":"low"}', '{"x":"1","y":"2"}'],
    ],
    ['a.csv', 'a;b, net\n1;2,5\n', /line 1: .* "," and ";"/, '--delimiter ";"', ['{"a":"1","b, net":"2,5"}']],
    ['a.csv', 'note\na; b\n', /line 2: 2 cells/, '--delimiter tab', ['{"note":"a; b"}']],
    [
      'a.tsv',
      dittos,
      /line 2: a cell starts with a quote/,
      '--format tsv',
      ['{"id":"17","note":"\\""}', '{"id":"18","note":"\\""}'],
    ],
    [
      'a.tsv',
      'id\tnote\n17\t"5"" disk"\n',
      /line 2: a cell starts/,
      '--format csv',
      ['{"id":"17","note":"5\\" disk"}'],
    ],
    ['a.tsv', 'name, first\nDoe, J.\n', /line 1: .* no tab/, '--format tsv', ['{"name, first":"Doe, J."}']],
    ['a.tsv', ordersCsv, /line 1: .* no tab/, '--format csv', orders],
    [
      'a.txt',
      unicodeText,
      /line 1: .* looks like a table/,
      '--format csv',
      ['{"id":"17","item":"gate\\n4"}'],
    ],
    ['a.txt', ordersCsv.replaceAll(',', '\t'), /looks like a table/, '--format tsv', orders],
    ['a.txt', 'a, b\nc, d\n', /looks like a table/, '--format lines', ['a, b', 'c, d']],
    [
      'a.json',
      '{"a":1}\n{"a":2}\n',
      /line 1: expected one JSON array/,
      '--format jsonl',
      ['{"a":1}', '{"a":2}'],
    ],
    [
      'a.jsonl',
      '[{"a":1},{"a":2}]\n',
      /line 1: the file is one array/,
      '--format json',
      ['{"a":1}', '{"a":2}'],
    ],
    ['a.csv', 'type,n\ntype,x\n', /line 1: "type" looks like data/, '--header', ['{"type":"type","n":"x"}']],
    ['a.jsonl', '[\n1,\n2]\n', /line 1: expected one JSON value/, '--format json', ['1', '2']],
    [
      'a.csv',
      latin1('name\nM\xfcller \x80\n'),
      /line 2 is not UTF-8/,
      '--encoding windows-1252',
      ['{"name":"Müller €"}'],
    ],
    ['a.csv', ordersCsv.trim(), /line 3: the last row is held back/, '--complete', orders],
  ]
  for (const [name, content, cause, option, messages] of cases) {
    const path = saved(t, name, content)
    const { code, err } = await dryRun(path)
    assert.match(err, cause)
    assert(code !== 0 && err.includes(option), err)
    const followed = await dryRun(path, option.replaceAll('"', '').split(' '))
    assert.deepEqual(followed, { code: 0, err: '', rows: messages.length, messages })
  }
})

test('a first row with a number or a date in any usual spelling is not taken for a header', async (t) => {
  const numbers = ['-1,234.50', '1 234,5 €', '$12', '1E+5', '(5)', '12 %', 'EUR 12', '１２']
  const dates = [
    '2026-03-04T10:00:00Z',
    '04.01.2026',
    '4-Jan-26',
    'Mon, March 2nd, 2026',
    '9:30 PM',
    '2026年3月4日',
  ]
  for (const value of [...numbers, ...dates])
    assert.match((await dryRun(saved(t, 'a.csv', `bolts,"${value}"\nnuts,x\n`))).err, /number or date/, value)
})

test('a first row that resembles the data below it is not taken for a header', async (t) => {
  const columns = [
    ['ORD-1001', 'ORD-1002'],
    ['550e8400-e29b-41d4-a716-446655440000', '6fa459ea-ee8a-3ca4-894e-db77e160355e'],
    ['alice@example.com', 'bob@example.com'],
    ['12.5 kg', '5 kg'],
    ['4. März 2026', '15. Mai 2026'],
    ['shipped', 'shipped'],
    ['\\N', 'gate'],
  ]
  for (const [first, second] of columns) {
    const path = saved(t, 'a.csv', `bolts,${first}\nnuts,${second}\n`)
    assert.match((await dryRun(path)).err, /line 1: .* looks like data.* --columns NAME1,NAME2/, first)
    const { messages } = await dryRun(path, ['--columns', 'item,x'])
    assert.deepEqual(
      messages.map((text) => JSON.parse(text).x),
      [first, second],
    )
  }
})

test('a row is a total only if it says so and sums a column', async (t) => {
  const errorOf = async (last: string) =>
    (await dryRun(saved(t, 'a.csv', `payee;amount\nacme;1.250,50 €\nbolt;-0,25 €\n${last}\n`))).err
  assert.match(await errorOf('Summe:;1.250,25 €'), /line 4: this row is the total/)
  assert.deepEqual([await errorOf('Total;80,00 €'), await errorOf('cargo;1.250,25 €')], ['', ''])
})

test('at a terminal, a doubt is part of the question, and nothing else settles it', async (t) => {
  const cases: [content: string, shown: RegExp, remedy: RegExp][] = [
    [
      'item;price, net\nbolts;12,5\n',
      /"item", "price, net"\n.*Warning: line 1: .* "," and ";"/s,
      /--delimiter/,
    ],
    [
      'item,price\nbolts,free\nnuts,2\npins,3\n',
      /rows: +3\n.*Warning: line 2: .* second header/s,
      /--header/,
    ],
  ]
  for (const [content, shown, remedy] of cases) {
    const path = saved(t, 'a.csv', content)
    const run = (...flags: string[]) =>
      diseq(['import', path, ...flags], { input: 'no\n', isInteractive: true })
    const { code, err } = await run()
    assert.equal(code, 1)
    assert.match(err, shown)
    assert.match(err.split('nothing was sent')[1] ?? '', remedy)
    for (const flag of ['--yes', '--json', '--dry-run']) assert.equal((await run(flag)).code, 2, flag)
  }
})

test('a line that is not a row is named, and the file is right without it', async (t) => {
  const cases: [content: string, cause: RegExp, lines: number[]][] = [
    [
      'Account:,4711\n,\nid,item\n17,bolts\n18,nuts\n',
      /line 1: .* "4711".* if it is a title, delete it/,
      [1],
    ],
    ['Report,Sales\n\nid,item\n17,bolts\n18,nuts\n', /line 3: .* second header.* title/, [1]],
    ['Customer,Acme\nid,item\n17,bolts\n18,nuts\n', /line 2: .* second header.* title/, [1]],
    ['id,item\nno.,\n17,bolts\n18,nuts\n', /line 2: .* second header.* units/, [2]],
    ['id,item\n17,bolts\n18,nuts\n35,Total\n', /line 4: .* the total of the rows above it; delete/, [4]],
    ['id,item\n--,----\n17,bolts\n18,nuts\n', /line 2: .* underlines the header; delete/, [2]],
    ['id,item\n17,bolts\nID, Item\n18,nuts\n', /line 3: the header is repeated.* delete/, [3]],
    ['id,item\n17,bolts\n18,nuts\n(2 rows)\n', /line 4: .* count of rows; delete/, [4]],
  ]
  for (const [content, cause, lines] of cases) {
    const { code, err } = await dryRun(saved(t, 'a.csv', content))
    assert.match(err, cause)
    assert.equal(code, 2)
    const edited = content.split('\n').filter((_, at) => !lines.includes(at + 1))
    assert.deepEqual((await dryRun(saved(t, 'a.csv', edited.join('\n')))).messages, orders)
  }
})

test('no option makes an import send what it would garble', async (t) => {
  const mixed = Buffer.concat([latin1('name\nM\xfcller\n'), Buffer.from('Jürgen\n')])
  const cases: [name: string, Content, flags: string, cause: RegExp][] = [
    [
      'a.csv',
      'from,to\nacme,bolt\nTo,From\nacme,cargo\n',
      '--header',
      /line 3: .* another order.* a file of their own/,
    ],
    [
      'a.csv',
      'from,to,amount\na,b,5\nto,from,sum\na,c,7\n',
      '--header',
      /line 3: this is a header with other columns/,
    ],
    ['a.csv', 'id,item,price\n-,,$\n17,bolts,5\n', '--yes', /line 2: .* second header.* units/],
    ['a.csv', ordersCsv, '--columns item,id', /line 1: the file has a header; omit --columns/],
    ['a.csv', ordersCsv, '--columns order,part', /line 1: this looks like a header; .* omit --columns/],
    [
      'a.json',
      '{"rows":[{"a":1}]}\n',
      '--yes',
      /found an object; delete the text around the array that holds the rows$/,
    ],
    ['a.csv', '17,bolts\n', '--columns id', /line 1: 2 cells, but --columns has 1/],
    ['a.csv', ordersCsv, '--columns id,id', /distinct names/],
    ['a.csv', ordersCsv, '--columns a,b --header', /cannot be used with/],
    ['a.jsonl', '1\n', '--header', /--header requires --format csv/],
    ['a.tsv', 'id\tnote\n17\t"\n18\t"\n', '--delimiter tab', /a cell starts with a quote/],
    ['a.csv', mixed, '--encoding windows-1252', /line 3 is UTF-8, not windows-1252/],
    ['a.csv', ordersCsv, '--encoding ansi', /Expected an encoding/],
    ['a.txt', Buffer.from('a\nü').subarray(0, -1), '--complete', /line 2: the last character is cut off/],
    ['a.xlsx', latin1('PK\x03\x04\x14\0'), '--format csv', /is a workbook; save the sheet as "CSV UTF-8"/],
    ['a.csv', latin1('PK\x03\x04\0[Content_Types].xml'), '--yes', /is a workbook/],
    ['a.xls', latin1('\xd0\xcf\x11\xe0\xa1'), '--yes', /workbook/],
    ['a.zip', latin1('PK\x03\x04\0a.csv'), '--yes', /is a ZIP archive/],
    ['a.csv.gz', gzipSync(ordersCsv), '--yes', /decompress it with "gzip -dc"/],
    ['a.csv', zstdCompressSync(ordersCsv), '--encoding latin1', /compressed with zstd/],
  ]
  for (const [name, content, flags, cause] of cases) {
    const { code, err } = await dryRun(saved(t, name, content), flags.split(' '))
    assert.match(err, cause)
    assert.equal(code, 2, err)
  }
})

test('a last row without a line end is held back, unless its syntax shows that it is whole', async (t) => {
  const cases: [name: string, content: string, code: number, rows: number][] = [
    ['a.csv', 'payee,amount\nacme,700\ncargo,12', 1, 1],
    ['a.csv', 'payee,amount\nacme,700\ncargo,"12"', 1, 1],
    ['a.csv', 'payee,amount\nacme,700\ncargo,"1', 1, 1],
    ['a.csv', 'payee,amount\nacme,700\n,', 0, 1],
    ['a.txt', 'one\ntw', 1, 1],
    ['a.jsonl', '1\n12', 1, 1],
    ['a.jsonl', '1\n{"a":', 1, 1],
    ['a.jsonl', '1\n{"a":12}', 0, 2],
  ]
  for (const [name, content, ...expected] of cases) {
    const { code, rows } = await dryRun(saved(t, name, content))
    assert.deepEqual([code, rows], expected, content)
  }
})

async function aPlan(t: TestContext, path: string, options: Parameters<typeof planOf>[2] = {}) {
  const file = await Snapshot.open(path)
  defer(t, () => file.close())
  return planOf(file, { path: 'state', stored: undefined }, options, () => undefined)
}

test('a last row that was said to be whole is not sent once the file has grown', async (t) => {
  const path = saved(t, 'a.txt', 'one\ntw')
  const plan = await aPlan(t, path)
  appendFileSync(path, 'o\n')
  assert.equal((await Array.fromAsync(plannedRowsOf(plan, plan.survey))).length, 1)
  await assert.rejects(Array.fromAsync(plannedRowsOf(plan, completed(plan.survey, path))), /changed while/)
})

test("a state of 0.10.0 keeps that release's parsing, and needs no new option", async (t) => {
  for (const { name, content, flags, messages, state } of oldImports) {
    const path = saved(t, name, content)
    writeFileSync(`${path}.diseq-import`, state)
    const ends = [messages[0], messages.at(-1)].slice(0, messages.length)
    assert.deepEqual(await dryRun(path, flags), { code: 0, err: '', rows: messages.length, messages: ends })
    if (name !== 'joined.csv') continue
    appendFileSync(path, 'amount,to,from\n')
    assert.match((await dryRun(path)).err, /line 6: this is a header/)
  }
})

test('without its state, a file of 0.10.0 is looked for as that release parsed it', async (t) => {
  for (const { name, content, messages, state } of oldImports) {
    const options = name === 'colons.dat' ? ({ delimiter: ':' } as const) : ({ format: 'lines' } as const)
    const marks = marksOf(await startsOf(await aPlan(t, saved(t, name, content), options)))
    const mark = marks.find(({ text }) => text === messages[0])
    assert(mark?.timestamps.includes(timestampOf(JSON.parse(state), 0)), name)
  }
})
