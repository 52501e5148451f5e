import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  dataOf,
  groupBytesMax,
  groupMessagesMax,
  groupsOf,
} from '../../../../../src/cli/commands/send/message-input.ts'
import { formatBytes, formatData, plural, table } from '../../../../../src/cli/format.ts'

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

test('hex is read in either case, with blanks around it and 0x or not, and nothing else', () => {
  const read = (text: string) => dataOf(text, { isHex: true, location: 'here' })
  for (const text of ['0xFf00', '0XFF00', ' ff00\t', 'ff00'])
    assert.deepEqual(read(text), Uint8Array.of(255, 0))
  assert.deepEqual(read(''), new Uint8Array())
  for (const text of ['f', '0x0', 'zz', '0 0'])
    assert.throws(() => read(text), /^Error: here: --hex expects pairs of hex digits/)
})

test('groups end at their count and at their bytes; one that is too large goes alone', async () => {
  const sizes = async (lengths: number[]) => {
    const arrivals = [lengths.map((length) => ({ data: new Uint8Array(length) }))]
    return (await collect(groupsOf(arrivals))).map((group) => group.length)
  }
  assert.deepEqual(await sizes(Array(groupMessagesMax).fill(1)), [groupMessagesMax])
  assert.deepEqual(await sizes(Array(groupMessagesMax + 1).fill(1)), [groupMessagesMax, 1])
  assert.deepEqual(await sizes([groupBytesMax - 1, 1]), [2])
  assert.deepEqual(await sizes([groupBytesMax - 1, 2]), [1, 1])
  assert.deepEqual(await sizes([groupBytesMax + 1, 1]), [1, 1])
  assert.deepEqual(await sizes([]), [])
})

test('data are shown as text where they are some', () => {
  assert.equal(formatData(new TextEncoder().encode('grüß "dich"')), '"grüß \\"dich\\""')
  assert.equal(formatData(Uint8Array.of(0, 255)), '0x00ff')
  assert.equal(formatData(Uint8Array.of(7)), '0x07')
  assert.equal(formatData(new TextEncoder().encode('x'.repeat(100)), 10), '"xxxxxxxx…')
})

test('sizes and counts read like prose', () => {
  assert.equal(formatBytes(1023), '1023 B')
  assert.equal(formatBytes(1536), '1.5 KiB')
  assert.equal(formatBytes(5 * 1024 ** 4), '5120.0 GiB')
  assert.equal(plural(1, 'node'), '1 node')
  assert.equal(plural(0, 'node'), '0 nodes')
  assert.equal(
    table([
      ['a', '1'],
      ['long', '2'],
    ]),
    'a     1\nlong  2',
  )
})
