import assert from 'node:assert/strict'
import { test } from 'node:test'
import { history, retentionMsOf } from '../../../../src/state/home/history-option.ts'

test('a retention period is read as people type it, and never rounded down', () => {
  const spellings = {
    '30d': ['30d', '30D', '30 d', '30 days', '30Days', ' 30\u00a0days ', '720h'],
    '36h': ['36h', '36 hours', '36hrs', '1.5d', '35.1h'],
    '1h': ['1 hour'],
    '14d': ['2w', '2 weeks'],
    '366d': ['1y', '1 year'],
    eras: ['Eras'],
    all: ['ALL'],
  }
  for (const [value, texts] of Object.entries(spellings))
    for (const text of texts) assert.deepEqual(history.fromText(text), { value }, text)
  assert.deepEqual((['30d', '1h', 'eras', 'all'] as const).map(retentionMsOf), [
    2_592e6,
    3_600_000,
    undefined,
    undefined,
  ])
})

test('a retention period that is ambiguous or under an hour is refused', () => {
  for (const value of [
    30,
    '30',
    '6m',
    '1 month',
    '0d',
    '0.9h',
    '-1d',
    '1.000d',
    '1,5d',
    '1d12h',
    'd',
    '',
    true,
    ['30d'],
  ])
    assert.match(JSON.stringify(history.fromYaml(value)), /needed.*30d or 12h/, String(value))
})
