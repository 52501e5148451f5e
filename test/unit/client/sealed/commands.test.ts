// Bad input of `diseq send --opens-at` and `diseq open` gets one sentence, before any node is asked.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { genesisToJson } from '../../../../src/core/codec/index.ts'
import { diseq, Operators } from '../../../support/operators.ts'
import { genesisOf } from '../../../support/set-changes.ts'

test('send --opens-at and open name the cause of bad input in one sentence', async (t) => {
  const files = new Operators(t)
  const genesis = ['--genesis', files.file('genesis.json', genesisToJson(genesisOf([1])))]
  const lot = ['--namespace', 'lot']
  const at = (time: string) => ['--opens-at', time]
  const later = at('2130-03-01T12:00Z')
  const publicKey = files.file('public.key', `${'ab'.repeat(32)}\n`)
  const rows: [string[], RegExp][] = [
    [['send', ...genesis, ...lot, ...at('2130-03-01T12:00'), 'x'], /--opens-at.*time zone is missing/],
    [['send', ...genesis, ...lot, ...at('2130-02-30T12:00Z'), 'x'], /--opens-at.*no such date/],
    [
      ['send', ...genesis, ...lot, ...at('2020-03-01T12:00+01:00'), 'x'],
      /2020-03-01T11:00:00.000Z has passed/,
    ],
    [['send', ...lot, ...later, 'x'], /requires --genesis/],
    [['send', ...genesis, ...later, 'x'], /requires --namespace/],
    [['send', ...genesis, ...lot, ...later, '--sign', publicKey, 'x'], /public.key looks like a public key/],
    [['open', ...genesis, ...lot, ...at('2130-03-01 12:00'), '--from', '1'], /time zone is missing/],
    [['open', ...genesis, ...lot, ...later], /--from/],
    [['open', ...genesis, ...lot, '--seller', 'alice'], /--seller: expected 64 hex digits/],
    [['open', ...genesis, ...lot, ...later, '--seller', 'ab'.repeat(32)], /cannot be used with/],
    [['send', ...genesis, ...lot, ...at('21300301120000'), 'x'], /looks like a date/],
    [['open', ...genesis, '--namespace', '', ...later, '--from', '1'], /--namespace: expected 1 to 64 bytes/],
    [['open', '--genesis', publicKey, ...lot, ...later, '--from', '1'], /public.key/],
  ]
  for (const [args, cause] of rows) {
    const { code, err } = await diseq(args)
    assert.equal(code, 2, err)
    assert.match(err, cause)
    assert.match(err, /^diseq: [^\n]*$/)
  }
})
