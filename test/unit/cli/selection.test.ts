// `follow`, `proof` and `verify` with several namespaces.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fetchOf } from '../../support/chain-node.ts'
import { LiveNode } from '../../support/chains/live-node.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf } from '../../support/proven-chain.ts'
import { tempDir } from '../../support/scope.ts'

const chain = await chainOf([['stock', 'orders/eu', undefined], ['other'], ['orders/*', 'stock']], {
  validatorCount: 1,
})
const fetch = fetchOf({ 'http://a': new LiveNode(chain) })
const scratch = tempDir()
const file = (name: string) => join(scratch, name)
writeFileSync(file('genesis'), chain.genesisText)
const light = ['--light', '--genesis', file('genesis')]

async function run(t: TestContext, ...args: string[]) {
  const mocked = t.mock.method(globalThis, 'fetch', fetch)
  const result = await diseq([...args, '--node', 'http://a', '--to', '3'])
  mocked.mock.restore()
  return { ...result, places: (result.out.match(/ \d\/\d/g) ?? []).join('').trim() }
}

test('follow takes several names and patterns, in either option', async (t) => {
  for (const mode of [light, []])
    for (const [options, places] of [
      ['--namespace stock --namespace other', '1/0 2/0 3/1'],
      ['--namespace stock --namespace orders/*', '1/0 1/1 3/0 3/1'],
      ['--namespaces orders/*', '1/1 3/0'],
      ['--namespaces *', '1/0 1/1 2/0 3/0 3/1'],
      ['--namespace orders/*', '1/1 3/0'],
      ['--namespace orders/[*]', '3/0'],
    ]) {
      const result = await run(t, 'follow', ...mode, ...options.split(' '))
      assert.deepEqual([result.places, result.err], [places, ''], options)
    }
  const many = Array.from({ length: 33 }, (_, at) => `--namespace=n${at}`)
  assert.match((await run(t, 'follow', ...many)).err, /--namespace: expected a list of 1 to 32 .*, got 33/)
})

test('a cursor file belongs to its selection', async (t) => {
  const follow = (...args: string[]) => run(t, 'follow', ...light, '--cursor', file('cursor'), ...args)
  assert.equal((await follow('--namespaces', 'o*', '--count', '2')).places, '1/1 2/0')
  assert.equal((await follow('--namespaces', 'o*', '--namespace', 'other')).places, '3/0')
  const { code, err } = await follow('--namespaces', 'or*')
  assert.equal(code, 2)
  assert.match(err, /cursor: it belongs to the selection \["o\*"\], not to the selection \["or\*"\]/)
})

test('verify lists the messages of a selection proof, and refuses one without a namespace', async (t) => {
  const { out: input } = await run(t, 'proof', '--namespaces', 'orders/*', '--namespace', 'stock')
  assert.match((await run(t, 'proof', '--namespace', 'orders/*')).out, /"namespaces":\["orders\/\*"\]/)
  const verify = ['verify', '--genesis', file('genesis'), '-']
  const { out } = await diseq(verify, { input })
  assert.match(out, /4 messages, none missing in these namespaces\nnamespaces +\["orders\/\*","stock"\]/)
  assert.match(out, /1\/0 \[stock\].*\n +1\/1 \[orders\/eu\]/)
  const widened = await diseq(verify, { input: input.replace('"orders/*","stock"', '"o*","stock"') })
  assert.match(widened.err, /refused, not-between/)
})

test('follow refuses a mistyped pattern or a duration, and takes a date as its start', async (t) => {
  for (const mode of [light, []]) {
    const duration = await run(t, 'follow', ...mode, '--since', '3600')
    assert.match(`${duration.code} ${duration.err}`, /^2 .*looks like a duration/)
    const { code, err } = await run(t, 'follow', ...mode, '--namespaces', 'stock,orders/*')
    assert.equal(code, 2)
    assert.equal(err.match(/"stock,orders\/\*".*a comma does not separate names/g)?.length, 1, err)
    const { places } = await run(t, 'follow', ...mode, '--namespace', 'stock', '--since', '2020-01-31')
    assert.equal(places, '1/0 3/1')
  }
})
