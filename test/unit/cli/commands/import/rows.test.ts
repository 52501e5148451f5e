// The rows that `diseq import` finds in a file, and the files that it refuses.
import assert from 'node:assert/strict'
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Format, Layout } from '../../../../../src/cli/commands/import/layout.ts'
import { rowsOf } from '../../../../../src/cli/commands/import/rows.ts'
import { Snapshot } from '../../../../../src/cli/commands/import/snapshot.ts'
import { fc } from '../../../../support/fast-check.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

type Reading = Partial<Layout> & { readonly size?: number }

async function* chunksOf(content: string | Buffer, size: number) {
  const bytes = Buffer.from(content)
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

async function read(format: Format, content: string | Buffer, { size = 1 << 16, ...layout }: Reading = {}) {
  const rows = await Array.fromAsync(rowsOf(chunksOf(content, size), 'f', { format, ...layout }))
  for (const { problem } of rows) if (problem !== undefined) throw new Error(problem)
  return rows
}
const textsOf = async (...args: Parameters<typeof read>) => (await read(...args)).map(({ text }) => text)

test('CSV gives the same rows however a spreadsheet has saved it', async () => {
  const rows = ['{"name":"Müller, A.","note":"5\\" disk\\nor tape"}', '{"name":"007","note":""}']
  const plain = 'name,note\n"Müller, A.","5"" disk\nor tape"\n007,\n'
  const using = (delimiter: string, end: string) =>
    ['name~note', '"Müller, A."~"5"" disk\nor tape"', '007~'].join(end).replaceAll('~', delimiter)
  const forms = [
    plain,
    `\ufeff${using(',', '\r\n')}`,
    using(';', '\r'),
    using('|', '\n').replace('name', 'name '),
    using(', ', '\n'),
    Buffer.from(`\ufeff${using('\t', '\r\n')}\r\n`, 'utf16le'),
    `sep=:\r\n${using(':', '\r\n')}`,
    `\n;;\n${using(';', ';\r\n')};\n;;\n\n`,
    '"name";"note"\n"Müller, A.";"5"" disk\nor tape"\n"007";""\n',
  ]
  for (const form of forms)
    for (const size of [1, 1 << 16])
      assert.deepEqual(await textsOf('csv', form, { size }), rows, String(form))
})

test('a CSV row keeps its columns in order, whatever their names, and its values as text', async () => {
  assert.deepEqual(await textsOf('csv', '2,1,__proto__\n1e3, 01/02/24 ,"1,5"', { header: true }), [
    '{"2":"1e3","1":" 01/02/24 ","__proto__":"1,5"}',
  ])
  assert.deepEqual(await textsOf('csv', 'a;b, net\n1;2,5', { delimiter: ';' }), ['{"a":"1","b, net":"2,5"}'])
})

test('a file that is ambiguous or broken is refused with the line and the cause', async () => {
  const latin1 = Buffer.from('a,b\n1,2\nM\xfcller,3\n', 'latin1')
  const cases: [Format, string | Buffer, RegExp][] = [
    ['csv', 'a,b\r\n"x\r\ny",2\r\n\r\n3\r\n', /^f, line 5: 1 cell, but the header has 2/],
    ['csv', 'Orders of May\na;b\n1;2\n', /^f, line 2: 2 cells, but the header has 1/],
    ['csv', 'Orders of May,\na,b\n1,2\n', /^f, line 2: column 2 has a value but no name; .* title/],
    ['csv', 'a,\n1,2\n', /^f, line 2: column 2 has a value but no name/],
    ['csv', 'a,a\n1,2\n', /^f, line 1: two columns are named "a"/],
    ['csv', '\ufeffa,b\n1,2\n\ufeffa,b\n3,4\n', /^f, line 3: the header is repeated/],
    ['csv', 'a;b, net\n1;2;3\n', /contains "," and ";"; .* --delimiter/],
    ['csv', 'a,b\n1,2\n"3,4\n5,6\n', /^f, line 3: a quote is never closed/],
    ['csv', 'a,b\n1,5" disk\n', /^f, line 2: a quote is inside a cell/],
    ['csv', latin1, /^f: line 3 is not UTF-8/],
    [
      'csv',
      Buffer.concat([Buffer.from(`a,b\n${'1,2\n'.repeat(70_000)}`), Buffer.of(0xfc)]),
      /line 70002 is not/,
    ],
    ['jsonl', '{"a":1}\n\n{"a":\n', /^f, line 3: expected one JSON value on each line/],
    ['json', '[\n{"a":1},\n\n{"a":1 "b":2}]', /^f, line 4: the element is not valid JSON/],
    ['json', '[1,\nNaN]', /^f, line 2: the element is not valid JSON/],
    ['json', '[{"a":1}}]', /^f, line 1: the element is not valid JSON/],
    ['json', '[1,\n2,\n]', /^f, line 3: an element is missing/],
    ['json', '[1,\n12', /^f, line 2: the file ends before the array is closed/],
    ['json', '[1]\n[2]\n', /^f, line 2: expected one JSON array/],
    ['json', '[1]\n2', /^f, line 2: expected one JSON array/],
    ['json', '{"rows":[1]}', /^f, line 1: expected one JSON array/],
    ['lines', 'a\n\nb\n', /^f, line 2: the line is empty/],
    ['lines', 'a\rb\r', /^f, line 1: has a carriage return but no line feed/],
  ]
  for (const [format, content, message] of cases) await assert.rejects(read(format, content), { message })
})

test('JSON Lines and plain lines keep their text', async () => {
  const json = '{"b": 12345678901234567890, "a": 1.0}'
  assert.deepEqual(await textsOf('jsonl', `\ufeff${json} \r\n\r\n\ufeff[]`), [json, '[]'])
  assert.deepEqual(await textsOf('lines', 'a \r\n\t\na \n\n'), ['a ', '\t', 'a '])
})

test('the elements of a JSON array keep their text, wherever the chunks end', async () => {
  const awkward = [
    '{"id": 1790123456789012345, "n": 1.0}',
    '"\\ud83d\\ude00\\ud83d\\u00e9\\n],😀\ufeff"',
    '[ 1e400 ]',
  ]
  const element = fc.oneof(fc.constantFrom(...awkward), fc.json({ stringUnit: 'binary' }))
  const space = fc.constantFrom('', ' ', '\r\n\t')
  await fc.assert(
    fc.asyncProperty(fc.array(element), space, fc.integer({ min: 1, max: 64 }), async (texts, gap, size) => {
      const content = `\ufeff${gap}[${gap}${texts.join(`${gap},${gap}`)}${gap}]${gap}`
      assert.deepEqual(await textsOf('json', content, { size }), texts)
    }),
  )
})

test('an indented JSON array gives the messages of the compact one', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.jsonValue({ stringUnit: 'binary' })), async (values) =>
      assert.deepEqual(
        await textsOf('json', JSON.stringify(values, null, 2)),
        values.map((value) => JSON.stringify(value)),
      ),
    ),
  )
  assert.deepEqual(await textsOf('json', '[{\r\n\t"a \\" b": 1790123456789012345.0\r\n}]'), [
    '{"a \\" b":1790123456789012345.0}',
  ])
})

test('a file that is cut at any byte yields no wrong row that counts as whole', async () => {
  const table = 'payee,amount\r\n"Müller\n& Co",700\r\n"cargo ""€"" Ltd","12500"\r\n'
  const files: [Format, Buffer][] = [
    ['csv', Buffer.from(table)],
    ['csv', Buffer.from(`\ufeff${table}`, 'utf16le')],
    ['tsv', Buffer.from('payee\tamount\nMüller\t700\ncargo\t12500\n')],
    ['jsonl', Buffer.from('{"payee":"Müller"}\r\n12500\n"€"\n')],
    ['lines', Buffer.from('Müller 700\r\ncargo 12500 €\r\n')],
  ]
  for (const [format, bytes] of files) {
    const texts = await textsOf(format, bytes)
    let whole: string[] = []
    for (let end = 2; end <= bytes.length; end++) {
      const cut = bytes.subarray(0, end)
      const rows = await Array.fromAsync(rowsOf(chunksOf(cut, 5), 'f', { format })).catch((error: Error) => {
        // A cut after a line feed within a cell, or after a cell's first half of a character, looks like a mistake.
        assert.match(error.message, /a quote is never closed|text follows a closing quote/)
        return []
      })
      whole = rows.filter(({ isOpen }) => !isOpen).map(({ text }) => text)
      assert.deepEqual(whole, texts.slice(0, whole.length), `${format}, ${end} bytes`)
    }
    assert.deepEqual(whole, texts)
  }
})

test('rows are read only a bounded way ahead', async () => {
  for (const format of ['csv', 'tsv', 'json', 'jsonl', 'lines'] as const) {
    const [start, end] = format === 'json' ? ['[', ','] : ['"n"\n', '\n']
    let readBytes = 0
    async function* endless() {
      for (yield Buffer.from(start); ; readBytes += 50_000)
        yield Buffer.from(`${'1'.repeat(99)}${end}`.repeat(500))
    }
    let rows = 0
    for await (const _ of rowsOf(endless(), 'f', { format })) {
      if (++rows % 500 === 0) await new Promise(setImmediate)
      assert(readBytes < 100 * rows + 600_000, format)
      if (rows === 15_000) break
    }
  }
})

test('a second reading leaves out appended rows, and yields nothing that has changed', async (t) => {
  const path = join(tempDir(t), 'rows')
  const opened = async (content: string) => {
    writeFileSync(path, content)
    const file = await Snapshot.open(path)
    defer(t, () => file.close())
    return async () => Buffer.concat(await Array.fromAsync(file.read())).toString()
  }
  const whole = await opened('a\n')
  await whole()
  appendFileSync(path, 'b\n')
  assert.equal(await whole(), 'a\n')
  writeFileSync(path, 'x\nb\n')
  await assert.rejects(whole(), /changed while it was being read/)
  await assert.rejects(Snapshot.open(tempDir(t)), /expected a regular file/)
})
