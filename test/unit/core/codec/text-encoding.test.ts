import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeText, plainHex, withPlainLineEnds } from '../../../../src/core/codec/index.ts'

const utf16le = (text: string) => Buffer.from(text, 'utf16le')

test('a text is the same in UTF-8, and in any encoding that its byte order mark declares', () => {
  for (const text of ['', '{"a":1}', 'grüße\r\n', 'こんにちは\nはい', 'fine 😀\n', 'a\ufeffb\ufffd']) {
    const marked = `\ufeff${text}`
    for (const bytes of [Buffer.from(text), Buffer.from(marked), utf16le(marked), utf16le(marked).swap16()])
      assert.deepEqual(decodeText(bytes), { ok: true, value: text })
  }
})

test('no other encoding is guessed, and the refusal names the line', () => {
  const cases: [Uint8Array, string][] = [
    [Buffer.from('one\r\ngr\xfc\xdfe\nthree', 'latin1'), 'line 2 is not UTF-8 text'],
    [utf16le('no mark'), 'line 1 is not UTF-8 text'],
    [Buffer.from('a\n4\x005\x006\x00'), 'line 2 is not UTF-8 text'],
    [Buffer.of(0x1f, 0x8b, 8, 0), 'line 1 is not UTF-8 text'],
    [Buffer.of(0xff, 0xfe, 0x61), 'not valid UTF-16LE text'],
    // UTF-32, whose mark starts like that of UTF-16.
    [Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0), 'not valid UTF-16LE text'],
  ]
  for (const [bytes, cause] of cases)
    assert.deepEqual(decodeText(bytes), { ok: false, reason: `${cause}, or has a NUL; save it as UTF-8` })
})

test('line ends and hex have one form', () => {
  assert.equal(withPlainLineEnds('a\r\nb\rc\n'), 'a\nb\nc\n')
  assert.equal(plainHex(' 0XaB\t\r'), 'ab')
})
