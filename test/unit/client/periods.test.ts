// Every reader of a period parses its bounds by one rule, and refuses an end that no plausible block proves.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { consume } from '../../../src/client/consumer/index.ts'
import { timeOf } from '../../../src/client/reading/stream-options.ts'
import { timeOf as parameterOf } from '../../../src/node/api/routes/parameters.ts'
import { timeOrDateOption } from '../../../src/cli/command.ts'
import bounds from '../../data/period-bounds.json' with { type: 'json' }
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'

const chain = await chainOf([['log'], ['log'], ['log']], { validatorCount: 1 })
const fetch = fetchOf({ 'http://a': new ChainNode(chain) })
const { time } = (await chain.builder.store.readFinal(3)).block.header
const read = (until: number) =>
  Array.fromAsync(consume({ trust: chain.trust, nodes: ['http://a'], fetch, namespace: 'log', until }))

test('the client, the commands and the HTTP API parse bounds alike, and accept their own results', () => {
  for (const parse of [timeOf, parameterOf, timeOrDateOption]) {
    for (const [text, ms] of Object.entries(bounds.accepted))
      assert.deepEqual(
        [parse(text), parse(String(ms)), timeOf(ms), timeOf(new Date(ms))],
        Array(4).fill(ms),
        text,
      )
    for (const [text, cause] of Object.entries(bounds.refused))
      assert.throws(() => parse(text), new RegExp(cause, 'i'), text)
  }
  assert.equal(timeOf(new Date('2000-01-01')), 0)
  assert.throws(() => timeOf(20300131120000), /looks like a date/)
})

test('over HTTP, the plus sign of an offset may be unescaped', () => {
  assert.equal(parameterOf('2030-01-31T13:00:00 01:00'), Date.UTC(2030, 0, 31, 12))
  assert.throws(() => parameterOf('2030-01-31T09:00 17:00'), /no time zone has the offset/)
})

test('a block that is dated more than a minute ahead ends no period', async (t) => {
  const clock = t.mock.method(Date, 'now', () => time - 60_000)
  assert.equal((await read(time)).filter(({ kind }) => kind === 'message').length, 2)
  clock.mock.mockImplementation(() => time - 60_001)
  await assert.rejects(read(time), { code: 'busy', message: /block 3 cannot prove the end .* by height/ })
  t.mock.method(globalThis, 'fetch', fetch)
  const genesis = join(tempDir(t), 'genesis.json')
  writeFileSync(genesis, chain.genesisText)
  for (const command of [['follow'], ['follow', '--light', '--genesis', genesis], ['proof']]) {
    const { code, out, err } = await diseq([
      ...command,
      '--namespace',
      'log',
      '--until',
      String(time),
      '--node',
      'http://a',
    ])
    assert.match(`${code} ${out.trim()} ${err}`, /^1 {2}.*block 3 cannot prove the end/, String(command))
  }
})

test('a period that ends after the last block names the option for empty blocks', async () => {
  await assert.rejects(read(time + 1), /proven up to block 3 .*emptyBlockIntervalMs/)
})
