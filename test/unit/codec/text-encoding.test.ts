import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeText, plainHex, toUtf8, withPlainLineEnds } from '../../../src/codec/index.ts'

type Encoder = (text: string) => Buffer
const utf16le: Encoder = (text) => Buffer.from(text, 'utf16le')
const utf16be: Encoder = (text) => utf16le(text).swap16()
const utf32le: Encoder = (text) =>
  Buffer.concat(
    Array.from(text, (character) => {
      const unit = Buffer.alloc(4)
      unit.writeUInt32LE(character.codePointAt(0) ?? 0)
      return unit
    }),
  )
const utf32be: Encoder = (text) => utf32le(text).swap32()
const encoders = { utf8: (text: string) => Buffer.from(text), utf16le, utf16be, utf32le, utf32be }

const texts = ['{"a":1}', 'ab\n', 'grüße\r\n', 'Привет, мир\n', 'שלום\n', 'こんにちは\nはい', 'fine 😀\n']

test('a text is the same in every form of Unicode, with a byte-order mark or without', () => {
  for (const [name, encode] of Object.entries(encoders)) {
    for (const text of texts) {
      const place = `${JSON.stringify(text)} in ${name}`
      assert.deepEqual(decodeText(encode(text)), { ok: true, value: text }, place)
      assert.deepEqual(decodeText(encode(`\ufeff${text}`)), { ok: true, value: text }, `${place}, marked`)
      assert.equal(Buffer.from(toUtf8(encode(`\ufeff${text}`))).toString(), text, `${place} as UTF-8`)
    }
  }
})

test('zeros within UTF-8 are characters of it, and a mark is dropped only at the start', () => {
  for (const text of ['a\0b', 'a\0bc', '\0', '', 'a\ufeffb'])
    assert.deepEqual(decodeText(Buffer.from(text)), { ok: true, value: text })
})

test('clean bytes are not copied', () => {
  const bytes = Buffer.from('{"clean":true}')
  assert.equal(toUtf8(bytes), bytes)
})

const reasonOf = (bytes: Uint8Array): string => {
  const decoded = decodeText(bytes)
  assert(!decoded.ok)
  return decoded.reason
}

test('an older encoding is refused with the line, what it would say, and what to do', () => {
  assert.match(
    reasonOf(Buffer.from('one\r\ngr\xfc\xdfe\nthree', 'latin1')),
    /^line 2 is not UTF-8; it is "grüße" if it was saved as Windows-1252 .*iconv -f WINDOWS-1252 -t UTF-8$/,
  )
  const cyrillic = Buffer.of(0xcf, 0xf0, 0xe8, 0xe2, 0xe5, 0xf2)
  assert.match(reasonOf(cyrillic), /^line 1 is not UTF-8 but in a legacy encoding such as Windows-1251/)
  const stray = Buffer.concat([Buffer.from('Zoë "'), Buffer.of(0xeb)])
  assert.match(reasonOf(stray), /^line 1 is not UTF-8 throughout: "Zoë "\ufffd"; fix/)
})

test('a file that holds no text is refused by what it is', () => {
  assert.equal(
    reasonOf(Buffer.of(0x50, 0x4b, 3, 4, 0xff, 0)),
    'not text but a ZIP archive, such as a spreadsheet or document',
  )
  assert.equal(reasonOf(Buffer.of(0x1f, 0x8b, 8, 0)), 'not text but gzip-compressed data')
  assert.match(reasonOf(Buffer.of(0xff, 0xfe, 0x61)), /^starts as UTF-16LE but is not valid/)
})

test('line ends and hex have one form', () => {
  assert.equal(withPlainLineEnds('a\r\nb\rc\n'), 'a\nb\nc\n')
  assert.equal(plainHex(' 0XaB\t\r'), 'ab')
})
