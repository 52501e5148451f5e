import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { launchFlags } from '../../../bench/compare/diseq-launch.ts'
import { rowsOf, syncRowsOf } from '../../../bench/table/rows.ts'
import { setups } from '../../../bench/table/setups.ts'

function turn(round, target, p50) {
  const processes = [1, 2].map((share) => ({ cpuShare: share / 10, residentMaxBytes: share * 2 ** 20 }))
  const latency = { p50, p99: 2 * p50 + 10, p999: 4 * p50 }
  return { round, figures: { target, offered: 20, latency, processes, stealShare: round / 100 } }
}

test('a row has the median and range of its load, divides within each round, and counts missing rounds', () => {
  const ours = [10, 30, 20].flatMap((p50, round) => [turn(round, 'diseq', 1_000), turn(round, 'diseq', p50)])
  const theirs = [
    turn(0, 'peer', 1),
    turn(0, 'peer', 40),
    turn(1, 'peer', 1),
    turn(2, 'peer', 1),
    turn(2, 'peer', 10),
  ]
  const [, warm] = rowsOf({ title: 'setup', options: '', loads: ['cold', 'warm'] }, [...ours, ...theirs])
  assert.equal(
    warm,
    '| setup | warm | 20 (10–30) | 25 (10–40, 2 of 3 rounds) | 1.13 (0.25–2.00, 2 of 3 rounds) | 0.30 / 0.30 | 2 / 2 | 2 |',
  )
})

test('a row of tail latencies has a ratio for p50, p99 and memory', () => {
  const turns = [turn(0, 'diseq', 10), turn(0, 'peer', 25)]
  const [row] = rowsOf({ title: 'setup', options: '', loads: ['20/s'], isTail: true }, turns)
  assert.equal(
    row.replace(/ \(.*?\)/g, ''),
    '| setup | 20/s | 10 / 25 | 0.40 | 30 / 60 | 0.50 | 40 / 100 | 2 / 2 | 1.00 | 0.30 / 0.30 | 0 |',
  )
})

test('a round in which a system refused part of the load gives no figure', () => {
  const refusing = turn(0, 'diseq', 10)
  refusing.figures.refused = 1
  const [row] = rowsOf({ title: 'setup', options: '', loads: ['20/s'] }, [refusing, turn(0, 'peer', 25)])
  assert.match(row, /^\| setup \| 20\/s \| – \| 25 /)
})

test('a setup that reports tail latencies measures each load for a minute', () => {
  const tails = Object.values(setups).filter(({ isTail }) => isTail)
  assert.deepEqual(
    tails.map(({ options }) => Number(/--duration (\d+)/.exec(options)[1]) >= 60),
    [true],
  )
})

test('both settings of DISEQ are divided by the peer, and a sync counts from its first block', () => {
  const sync = (target, seconds, diskBytes) => ({
    target,
    round: 0,
    blocks: 8,
    messages: 80,
    firstSeconds: 1,
    seconds,
    diskBytes,
  })
  const rows = syncRowsOf({ title: 'chain' }, [
    sync('diseq', 3, 800),
    sync('peer', 5, 1_600),
    sync('launch', 2, 400),
  ])
  assert.deepEqual(
    rows.map((row) => row.replace(/ \(.*?\)/g, '')),
    [
      '| chain | 40 / 20 | 2.00 | 4 / 2 | 10 / 20 | 0.50 |',
      '| chain, launch | 80 / 20 | 4.00 | 8 / 2 | 5 / 20 | 0.25 |',
    ],
  )
})

test("the benchmark has all the launch page's settings", () => {
  const page = readFileSync(new URL('../../../docs/run/launch.md', import.meta.url), 'utf8')
  assert.deepEqual(launchFlags, {
    genesis: /^diseq genesis (.*) --validator/m.exec(page)[1],
    init: /^diseq init .* genesis\.json (.*) \\\s+--hosts [^-]*$/m.exec(page)[1],
  })
})

test('every load of a setup has a label', () => {
  for (const { options, loads } of Object.values(setups))
    assert.equal(/--rate (\S+)/.exec(options)[1].split(',').length, loads.length)
})
