// The rules of examples/private in both languages. Its guide runs on real nodes in python-package.test.ts.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { Database } from 'node:sqlite'
import { test } from 'node:test'
import { encrypt, groupKey } from '../../../examples/private/cipher.ts'
import { Group, init, namespace } from '../../../examples/private/group.ts'
import { fc } from '../../support/fast-check.ts'
import { root } from '../../support/manual/steps.ts'
import { clientPython, lacksPythonClient, pythonFolder } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'

const secrets = [1, 2].map((byte) => Buffer.alloc(32, byte))
const [first, second] = secrets.map(groupKey)
const note = (key, plain = '"é"') => encrypt(key, `acme ${namespace}`, 'request', Buffer.from(plain))

const story = [
  ['acme', note(first), 'unreadable'],
  ['acme', `confirm ${first.id}`, 'confirmed'],
  ['cask', `confirm ${first.id}`, 'not a member'],
  [undefined, `confirm ${first.id}`, 'not a member'],
  ['bolt', `confirm ${first.id}\n`, 'unreadable'],
  ['bolt', `confirm ${first.id}`, 'in force'],
  ['bolt', note(first), 'unreadable'],
  ['bolt', `confirm ${'0'.repeat(64)}`, 'confirmed'],
  ['acme', `confirm ${second.id}`, 'confirmed'],
  ['acme', note(first), 'stored'],
  ['acme', note(second), 'unreadable'],
  ['bolt', `confirm ${second.id}`, 'in force'],
  ['acme', `confirm ${first.id}`, 'used before'],
  ['acme', note(first), 'unreadable'],
  ['acme', note(second), 'stored'],
  ...['', '{', '5'].map((plain) => ['acme', note(second, plain), 'malformed']),
]
const edits = fc.tuple(fc.nat(2), fc.nat(60), fc.constantFrom('', ...'ABQgw_-+/=. \né\0'), fc.nat(1))
const mutated = (await fc.sample(edits, { numRuns: 2_000 })).map(([length, back, inserted, removed]) => {
  const token = note(second, `"${'x'.repeat(length)}"`)
  const at = token.length - back
  const text = token.slice(0, at) + inserted + token.slice(at + removed)
  return ['acme', text, text === token ? 'stored' : 'unreadable']
})
const messages = [...story, ...mutated]
const outcomes = messages.map(([, , outcome]) => outcome)

function aFolder(t) {
  const folder = tempDir(t)
  for (const [at, secret] of secrets.entries()) writeFileSync(join(folder, `${at}`), secret)
  // As in a mounted Kubernetes secret.
  mkdirSync(join(folder, '..data'))
  return folder
}

function applyAll(folder) {
  using db = new Database(':memory:')
  init(db, ['acme', 'bolt'])
  const group = new Group(folder)
  return messages.map(([sender, text]) => group.apply(db, { sender, content: Buffer.from(text) }))
}

test("only a member's exact ciphertext under the key that all have confirmed is read", (t) => {
  assert.deepEqual(applyAll(aFolder(t)), outcomes)
})

test('a replica without the key in force stops', (t) => {
  const folder = aFolder(t)
  rmSync(join(folder, '1'))
  assert.throws(() => applyAll(folder), /lacks the group's key/)
})

test('Python has the same ciphertext and outcomes', { skip: lacksPythonClient() }, (t) => {
  const program = `
import json, pathlib, sqlite3, sys, types
import cipher, group
db, rules = sqlite3.connect(':memory:'), group.Group(pathlib.Path(sys.argv[1]))
group.init(db, ['acme', 'bolt'])
entries = [types.SimpleNamespace(sender=s, content=t.encode()) for s, t, _ in json.load(sys.stdin.buffer)]
token = cipher.encrypt(rules.key('${first.id}'), 'acme ${namespace}', 'request', '"\\xe9"'.encode())
print(json.dumps([token, [rules.apply(db, entry) for entry in entries]]))`
  const env = { ...process.env, PYTHONPATH: [pythonFolder, join(root, 'examples/private')].join(delimiter) }
  const out = execFileSync(clientPython(), ['-B', '-c', program, aFolder(t)], {
    env,
    input: JSON.stringify(messages),
  })
  assert.deepEqual(JSON.parse(String(out)), [note(first), outcomes])
})
