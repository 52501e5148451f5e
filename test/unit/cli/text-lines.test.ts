import assert from 'node:assert/strict'
import { test } from 'node:test'
import { refusalOfArguments } from '../../../src/cli/arguments.ts'
import { lineBytesMax, linesOf } from '../../../src/cli/text-lines.ts'

async function* chunks(...parts: (string | Uint8Array)[]) {
  for (const part of parts) yield Buffer.from(part)
}
async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}
const textsOf = async (...parts: (string | Uint8Array)[]) =>
  (await collect(linesOf(chunks(...parts)))).flat().map(({ text }) => text)

test('lines are whole whatever the chunks, with or without an end of the last', async () => {
  const arrived = await collect(linesOf(chunks('a\nb', 'c\r\n', '\nd')))
  assert.deepEqual(arrived, [
    [{ text: 'a', line: 1 }],
    [{ text: 'bc', line: 2 }],
    [{ text: '', line: 3 }],
    [{ text: 'd', line: 4 }],
  ])
  assert.deepEqual(await collect(linesOf(chunks('a\n'))), [[{ text: 'a', line: 1 }]])
  assert.deepEqual(await collect(linesOf(chunks())), [])
})

test('lines end with LF, CRLF and CR, also where a chunk cuts them', async () => {
  assert.deepEqual(await textsOf('one\rtwo\r', '\nthree\r\n', 'four\r'), ['one', 'two', 'three', 'four'])
})

test('trailing spaces are trimmed, and the empty last columns of TSV stay', async () => {
  const texts = await textsOf(' a  b \n   \nc\u00a0\nd\u2028\ne\t\t\r\nf\tg \t ')
  assert.deepEqual(texts, [' a  b', '', 'c', 'd\u2028', 'e\t\t', 'f\tg \t'])
})

test('every encoding of Unicode gives the same lines, byte by byte too', async () => {
  const text = '\ufeffgrüße €\r\nПривет 😀\n\nlast'
  const forms = [Buffer.from(text), Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]
  for (const form of forms) {
    const bytes = Array.from(form, (byte) => Uint8Array.of(byte))
    for (const parts of [[form], bytes])
      assert.deepEqual(await textsOf(...parts), ['grüße €', 'Привет 😀', '', 'last'])
  }
})

test('bytes that are no text are refused with their line', async () => {
  await assert.rejects(textsOf('a\n', 'b\n', Buffer.from('gr\xfc\xdfe\n', 'latin1')), {
    message: /^standard input: line 3 is not UTF-8; it is "grüße" if/,
  })
})

test('a line that never ends is refused in time', async () => {
  const endless = (async function* () {
    for (;;) yield new Uint8Array(lineBytesMax / 4).fill(0x61)
  })()
  await assert.rejects(collect(linesOf(endless)), { message: /^standard input, line 1: longer than/ })
})

test('an argument whose bytes are not UTF-8 is refused, and one with a real U+FFFD is not', () => {
  const commandLine = (...words: Buffer[]) => Buffer.concat(words.flatMap((word) => [word, Buffer.of(0)]))
  const start = [Buffer.from('node'), Buffer.from('main.js'), Buffer.from('send'), Buffer.alloc(0)]
  const bad = commandLine(...start, Buffer.from('gr\xfc\xdfe', 'latin1'))
  assert.match(refusalOfArguments(['send', '', 'gr\ufffd\ufffde'], () => bad) ?? '', /not valid UTF-8/)
  const good = commandLine(...start, Buffer.from('\ufffd'))
  assert.equal(
    refusalOfArguments(['send', '', '\ufffd'], () => good),
    undefined,
  )
  assert.equal(
    refusalOfArguments(['send', 'a'], () => assert.fail('not asked for')),
    undefined,
  )
})
