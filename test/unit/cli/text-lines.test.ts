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

test('lines end with LF or CRLF, also where a chunk cuts them, and all else is data', async () => {
  const texts = await textsOf('one \r', '\ntwo\rthree\r\n   \nc\u00a0\nd\u2028\ne\t\t')
  assert.deepEqual(texts, ['one ', 'two\rthree', '   ', 'c\u00a0', 'd\u2028', 'e\t\t'])
  await assert.rejects(textsOf('one\rtwo\r'), /line 1: has a carriage return but no line feed/)
})

test('joined files lose the byte order mark of each', async () => {
  assert.deepEqual(await textsOf('\ufeffa\n\ufeffb\n', '\ufeffc\ufeff'), ['a', 'b', 'c\ufeff'])
})

test('UTF-8 and marked UTF-16 give the same lines, byte by byte too', async () => {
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
    message: /^standard input: line 3 is not UTF-8 text, or has a NUL; save it as UTF-8$/,
  })
  // Records that end with NUL, and the tail of a file in UTF-16.
  for (const bytes of [Buffer.from('4\x005\x006\x00'), Buffer.from('a\nb\nc\n', 'utf16le').subarray(3)])
    await assert.rejects(linesOf(chunks(bytes)).next(), /line 1 is not UTF-8 text/)
})

test('a line that never ends is refused in time', async () => {
  const endless = (async function* () {
    for (;;) yield new Uint8Array(lineBytesMax / 4).fill(0x61)
  })()
  await assert.rejects(collect(linesOf(endless)), { message: /^standard input, line 1: longer than/ })
})

test('an argument in which Node or npx may have replaced a byte is refused', () => {
  assert.match(refusalOfArguments(['send', '', 'gr\ufffd\ufffde']) ?? '', /^argument 3 is not valid UTF-8/)
  assert.equal(refusalOfArguments(['send', 'grüße']), undefined)
})
