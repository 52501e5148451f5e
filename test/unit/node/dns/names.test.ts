import assert from 'node:assert/strict'
import type { LookupAddress } from 'node:dns'
import dns from 'node:dns/promises'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { NameError, Names } from '../../../../src/node/dns/names.ts'

/** Names whose lookups end only when the test ends them. */
function someNames(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const lookups: PromiseWithResolvers<LookupAddress[]>[] = []
  const names = new Names(() => {
    const lookup = Promise.withResolvers<LookupAddress[]>()
    lookups.push(lookup)
    return lookup.promise
  }, Date.now)
  return {
    names,
    lookups,
    /** Starts to resolve a name. The result says how that stands. */
    resolve(...args: Parameters<Names['resolve']>) {
      const outcome = { text: 'waiting' }
      names.resolve(...args).then(
        ({ problem }) =>
          Object.assign(outcome, { text: problem === undefined ? 'fresh' : `old: ${problem}` }),
        (error: Error) => Object.assign(outcome, { text: `failed: ${error.message}` }),
      )
      return outcome
    },
    async answer(address: string) {
      lookups.at(-1)?.resolve([{ address, family: 4 }])
      await turn()
    },
    async pass(ms: number) {
      t.mock.timers.tick(ms)
      await turn()
    },
    addressOf: (name: string) => promisify(names.lookup)(name, {}),
  }
}

test('a slow lookup outlives its callers, and its answer serves the next ones', async (t) => {
  const { resolve, lookups, answer, pass, addressOf } = someNames(t)
  const callers = [resolve('anna.test'), resolve('anna.test')]
  await pass(3_999)
  assert.equal(callers[0]?.text, 'waiting')
  await pass(1)
  callers.push(resolve('anna.test'))
  await pass(1)
  for (const { text } of callers)
    assert.match(text, /^failed: its DNS name does not resolve: the name servers/)
  assert.equal(lookups.length, 1)
  await answer('192.0.2.1')

  const next = resolve('anna.test')
  await pass(999)
  assert.equal(next.text, 'waiting')
  await pass(1)
  assert.match(next.text, /^old: .*DNS/)
  assert.equal(await addressOf('anna.test'), '192.0.2.1')
  await answer('192.0.2.2')
  assert.equal(await addressOf('anna.test'), '192.0.2.2')
  assert.equal(lookups.length, 2)
})

test('a fresh answer replaces the last one, and a failure does not', async (t) => {
  const { resolve, lookups, answer, addressOf } = someNames(t)
  for (const address of ['192.0.2.1', '192.0.2.2']) {
    const outcome = resolve('anna.test')
    await answer(address)
    assert.deepEqual([outcome.text, await addressOf('anna.test')], ['fresh', address])
  }
  for (const code of ['EAI_AGAIN', 'ENOTFOUND']) {
    const outcome = resolve('anna.test')
    lookups.at(-1)?.reject({ code })
    await turn()
    assert.match(outcome.text, /^old: its DNS name does not resolve/)
    assert.equal(outcome.text.includes('name servers'), code === 'EAI_AGAIN')
    assert.equal(await addressOf('anna.test'), '192.0.2.2')
  }
})

test('names that peers advertise cannot crowd out the configured ones', async (t) => {
  const { resolve, lookups, answer } = someNames(t)
  const learned = Array.from({ length: 17 }, (_, at) => resolve(`slow${at}.test`, { isLearned: true }))
  await turn()
  assert.equal(lookups.length, 16)
  assert.match(learned.at(-1)?.text ?? '', /^failed: .*too many lookups/)
  const configured = resolve('anna.test')
  await answer('192.0.2.1')
  assert.equal(configured.text, 'fresh')
})

test('an IP address needs no lookup, and a signal ends the wait for one', async (t) => {
  const { resolve, lookups } = someNames(t)
  const stopping = new AbortController()
  const outcomes = [resolve('192.0.2.1'), resolve('::1'), resolve('anna.test', { signal: stopping.signal })]
  stopping.abort()
  await turn()
  assert.deepEqual(
    outcomes.map(({ text }) => text.split(':')[0]),
    ['fresh', 'fresh', 'failed'],
  )
  assert.equal(lookups.length, 1)
})

test('TXT records outlast failing name servers, but not their removal', async (t) => {
  const { names } = someNames(t)
  let code: string | undefined = 'ECONNREFUSED'
  t.mock.method(dns, 'resolveTxt', async () => (code === undefined ? [['a', 'b']] : Promise.reject({ code })))
  await assert.rejects(names.textRecords('seed.test'), NameError)
  const found: string[][] = []
  for (code of [undefined, 'ETIMEOUT', 'ENOTFOUND', 'ETIMEOUT'])
    found.push(await names.textRecords('seed.test'))
  assert.deepEqual(found, [['ab'], ['ab'], [], []])
})
