// Both parsers of lists of senders, against one set of vectors.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parseSenders, senderAt } from '../../../src/client/index.ts'
import { lacksPython, pythonVectorRunner } from '../../support/python.ts'

const path = fileURLToPath(new URL('../../vectors/senders.json', import.meta.url))
const { keys, vectors } = JSON.parse(readFileSync(path, 'utf8'))

test('a list of senders is read however it was written, or refused with its line', () => {
  for (const { text, senders, refusal } of vectors) {
    const parsed = parseSenders(text.replace(/\$(\w)/g, (_, name) => keys[name]))
    const found = parsed.ok
      ? [...parsed.value].flatMap(([key, lines]) => lines.map(({ name, from, to }) => [key, name, from, to]))
      : parsed.reason
    const expected = senders?.map(([key, name, from, to]) => [
      keys[key],
      name ?? keys[key],
      from,
      to ?? Infinity,
    ])
    assert.deepEqual(found, refusal ?? expected, text)
  }
})

test('the Python verifier reads every list in the same way', { skip: lacksPython() }, () => {
  const { status, stdout, stderr } = spawnSync('python3', [pythonVectorRunner, '--lists', path])
  assert.equal(status, 0, `${stdout}${stderr}`)
})

test('a key counts from its first height to its last, both included', () => {
  const text = `\ufeffversion 2\n${keys.A} Old from=3 to=4\n${keys.A} New from=6`
  const { value } = parseSenders(Buffer.from(text, 'utf16le'))
  assert.deepEqual(
    [2, 3, 4, 5, 6].map((height) => senderAt(value, keys.A, height)?.name),
    [undefined, 'Old', 'Old', undefined, 'New'],
  )
  assert.equal(senderAt(value, keys.B, 3), undefined)
})
