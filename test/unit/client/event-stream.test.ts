import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EventReader, type ServerEvent } from '../../../src/client/reading/event-stream.ts'
import { fc } from '../../support/fast-check.ts'

const encode = (text: string): Uint8Array => new TextEncoder().encode(text)

/** Reads the text in chunks of these sizes, repeated. */
function read(text: string, sizes: readonly number[] = [1 << 20]): ServerEvent[] {
  const reader = new EventReader(1_000, () => new Error('too long'))
  const bytes = encode(text)
  const events: ServerEvent[] = []
  for (let at = 0, turn = 0; at < bytes.length; turn++) {
    const size = sizes[turn % sizes.length] ?? 1
    events.push(...reader.after(bytes.subarray(at, at + size)))
    at += size
  }
  return events
}

test('fields are read as the standard has them', () => {
  assert.deepEqual(
    read(
      '\ufeffid: 1\nevent:block\ndata: a:  b\ndata\ndata:c\n: comment\nunknown: x\nretry: 5\n\n\n\nid\n\n',
    ),
    [{ id: '1', name: 'block', data: 'a:  b\n\nc', retryMs: 5 }, { id: '' }],
  )
  assert.deepEqual(read('retry: 5s\nid: 1\0\ndata:  x\n\n'), [{ data: ' x' }])
  assert.deepEqual(read('id: 1\n\ndata: cut off\n'), [{ id: '1' }])
})

test('lines end at LF, CR and CRLF only, however the stream is cut', async () => {
  const strange = 'a\u2028b\u2029c\u0085d\u000be\u000cf\u001cg 😀é'
  const lines = ['\ufeff: hello', '', `id: 7`, `data: ${strange}`, 'data: 2', '', 'data: 3', '', '']
  const expected = [{}, { id: '7', data: `${strange}\n2` }, { data: '3' }]
  await fc.assert(
    fc.property(
      fc.constantFrom('\n', '\r', '\r\n'),
      fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 }),
      (end, sizes) => {
        assert.deepEqual(read(lines.join(end), sizes), expected)
      },
    ),
  )
})

test('an event is bounded, all of them together are not', () => {
  assert.equal(read(`data: ${'x'.repeat(900)}\n\n`.repeat(5), [7]).length, 5)
  assert.throws(() => read(`data: ${'x'.repeat(500)}\n`.repeat(3), [7]), /too long/)
  assert.throws(() => read('x'.repeat(1_001)), /too long/)
})
