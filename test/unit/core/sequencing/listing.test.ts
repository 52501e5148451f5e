import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { defaultLimits } from '../../../../src/core/codec/index.ts'
import { thresholdsOf } from '../../../../src/core/quorum/index.ts'
import { certainBatches, listBatches, orderBatches } from '../../../../src/core/sequencing/index.ts'
import { fc } from '../../../support/fast-check.ts'
import { hashOf, sha256 } from './builders.ts'

const powers = [1, 1, 1, 1]
const thresholds = thresholdsOf(powers, 'byzantine')
const set = { validators: powers.map((_, at) => ({ nodeKey: `v${at}` })) }
const now = 100_000

/** Rules with blocks of 1,000 bytes. */
function rulesWith({ entriesMax = 1_000, ...limits } = {}) {
  return {
    set,
    powers,
    thresholds,
    entriesMax,
    limits: { ...defaultLimits, maxBlockBytes: 1_000, ...limits },
  }
}

const names = new Map()
function idOf(name) {
  names.set(hashOf(name), name)
  return hashOf(name)
}

function aBatch(name, { by = 'v0', bytes = 100, at = 0, after = [], messages = 1 } = {}) {
  return {
    batch: { id: idOf(name), author: by, bytes: { length: bytes }, messages: { length: messages } },
    receivedAt: at,
    after: after.map(idOf),
  }
}

/** The backlog of one namespace. */
function aChain(name, count, { at = 0, ...options } = {}) {
  return Array.from({ length: count }, (_, n) =>
    aBatch(`${name}${n}`, { ...options, at: at + n, after: n === 0 ? [] : [`${name}${n - 1}`] }),
  )
}

function list(batches, options = {}) {
  const pool = batches.toSorted((a, b) => a.receivedAt - b.receivedAt)
  return listBatches({ pool, previous: [], height: 1, rules: rulesWith(), now, ...options })
}

const namesIn = (listing) => listing.entries.map(({ batchId }) => names.get(batchId)).sort()
const countIn = (listing, prefix) => namesIn(listing).filter((name) => name.startsWith(prefix)).length

/** Makes blocks of the validators' pools until `isDone`, and returns the names of each block's batches.
 *  @param refill may add batches to the pools before each height. */
function blocksOf(pools, { rules = rulesWith(), isDone, refill = () => {}, byzantine }) {
  const blocks = []
  let previous = []
  for (let height = 1; !isDone(blocks.flat()); height++) {
    assert.ok(height < 200, 'no end')
    refill(height)
    const commitments = pools.map((pool, validator) => ({
      validator,
      entries: list(pool, { previous, height, rules }).entries,
    }))
    if (byzantine !== undefined) commitments[0].entries = byzantine(height)
    const sizes = new Map(pools.flat().map(({ batch }) => [batch.id, batch.bytes.length]))
    let bytes = 0
    const ids = orderBatches({ commitments, powers, thresholds, beacon: hashOf(`${height}`), sha256 })
      .map(({ batchId }) => batchId)
      .filter((id) => {
        bytes += sizes.get(id)
        return bytes <= rules.limits.maxBlockBytes
      })
    for (const [at, pool] of pools.entries())
      pools[at] = pool
        .filter(({ batch }) => !ids.includes(batch.id))
        .map((each) => ({ ...each, after: each.after.filter((id) => !ids.includes(id)) }))
    blocks.push(ids.map((id) => names.get(id)))
    previous = commitments
  }
  return blocks
}

describe('order', () => {
  test('a batch is listed only with its predecessors, and later than they, whatever the limits', async () => {
    const shape = fc.record({
      by: fc.constantFrom('v0', 'v1', 'follower'),
      bytes: fc.integer({ min: 40, max: 1_000 }),
      follows: fc.uniqueArray(fc.nat(30), { maxLength: 3 }),
    })
    const limits = fc.record({
      entriesMax: fc.integer({ min: 2, max: 30 }),
      maxBlockBatches: fc.integer({ min: 1, max: 30 }),
    })
    const pools = fc.array(shape, { minLength: 1, maxLength: 30 })
    await fc.assert(
      fc.property(pools, limits, fc.nat(5), fc.nat(30), (shapes, limits, leavingCount, clock) => {
        const pool = shapes.map(({ follows, ...rest }, at) =>
          aBatch(`${at}`, {
            ...rest,
            at,
            after: follows.filter((n) => n < at && shapes[n].by === rest.by).map(String),
          }),
        )
        const leaving = new Set(pool.slice(0, leavingCount).map(({ batch }) => batch.id))
        const listing = list(pool, { rules: rulesWith(limits), leaving, now: clock })
        if (listing === undefined) return assert.ok(leaving.size > 0, 'only a commitment made ahead waits')
        const times = new Map(listing.entries.map(({ batchId, receivedAt }) => [batchId, receivedAt]))
        assert.ok(times.size <= limits.entriesMax && times.size === listing.entries.length)
        assert.equal(times.size > 0, pool.length > leaving.size)
        for (const { batch, after } of pool.filter(({ batch }) => times.has(batch.id))) {
          assert.ok(times.get(batch.id) <= listing.time)
          for (const id of after) assert.ok(times.get(id) < times.get(batch.id))
        }
      }),
      { numRuns: 500 },
    )
  })

  test('a small batch does not pass a predecessor that is too large to be listed', () => {
    const pool = [
      aBatch('a', { bytes: 700 }),
      aBatch('b', { bytes: 700, at: 1 }),
      aBatch('c', { bytes: 10, at: 2, after: ['b'] }),
    ]
    assert.deepEqual(namesIn(list(pool)), ['a'])
  })

  test('a batch whose predecessor may not be listed is not listed either', () => {
    assert.deepEqual(namesIn(list([...aChain('a', 3).slice(1), aBatch('b')])), ['b'])
  })

  test('a chain that arrives at once moves the time of a commitment by 100 ms at most', () => {
    const listing = list(aChain('a', 500, { at: now, bytes: 1 }))
    assert.deepEqual([listing.time, listing.entries.length], [now + 100, 101])
  })

  test('a commitment made ahead repeats the predecessors in the block before, unless that is certain to have them', () => {
    const pool = [...aChain('a', 3), aBatch('b')]
    const leaving = new Set(['a0', 'a1', 'b'].map(idOf))
    assert.deepEqual(namesIn(list(pool, { leaving })), ['a0', 'a1', 'a2'])
    const listing = list(pool, { leaving, certain: () => leaving })
    assert.deepEqual(namesIn(listing), ['a2'])
    assert.equal(listing.batches.length, 3, 'they are saved all the same')
    assert.equal(list(pool, { leaving, rules: rulesWith({ entriesMax: 2 }) }), undefined)
  })

  test('a batch is certain if power above 2f lists it and no block can be full', () => {
    const certain = (lists, { bytes = 100, rules = rulesWith() } = {}) => {
      const commitments = lists.map((own, validator) => ({
        validator,
        entries: [...own].map((name) => ({ batchId: idOf(name) })),
      }))
      const sizeOf = (id) => (names.get(id) === '?' ? undefined : bytes)
      return [...certainBatches({ commitments, rules, sizeOf })].map((id) => names.get(id)).join('')
    }
    assert.equal(certain(['ab', 'ab', 'a', 'c?']), 'a')
    assert.equal(certain(['a', 'a', 'a']), 'a')
    assert.equal(certain(['a', 'a', 'a?']), '', 'the missing commitment may list the unknown batch too')
    assert.equal(certain(['ab', 'ab', 'a', ''], { bytes: 500 }), 'a')
    assert.equal(certain(['ab', 'ab', 'a', ''], { bytes: 501 }), '')
    assert.equal(certain(['ab', 'ab', 'a', ''], { rules: rulesWith({ maxBlockBatches: 1 }) }), '')
  })
})

describe('shares', () => {
  test('everything is listed that fits a block, and a lone backlog fills one', () => {
    assert.equal(list([...aChain('a', 5), ...aChain('b', 5, { by: 'v1' })]).entries.length, 10)
    assert.deepEqual(namesIn(list(aChain('a', 50))), namesIn(list(aChain('a', 10))))
  })

  for (const by of ['v0', 'v1', 'follower'])
    test(`a quiet namespace at ${by} passes a flood of 900 namespaces at v0`, () => {
      const flood = Array.from({ length: 900 }, (_, n) => aChain(`flood${n}/`, 2, { bytes: 60 })).flat()
      const pools = powers.map(() => [...flood, aBatch('quiet', { by, bytes: 80, at: 9_000 })])
      assert.equal(blocksOf(pools, { isDone: (final) => final.includes('quiet') }).length, 1)
    })

  test('a flood through one node does not delay what another node accepted', () => {
    const flood = Array.from({ length: 900 }, (_, n) => aBatch(`flood${n}`, { bytes: 40 }))
    assert.equal(countIn(list([...flood, aBatch('other', { by: 'v1', bytes: 150, at: 9_000 })]), 'other'), 1)
  })

  test('batches carried over from the last block leave room for new ones', () => {
    const flood = aChain('flood', 50)
    const entries = flood.map(({ batch, receivedAt }) => ({ batchId: batch.id, receivedAt }))
    const listing = list([...flood, aBatch('new', { by: 'v1', at: 9_000 })], {
      previous: [{ validator: 0, entries }],
    })
    assert.equal(countIn(listing, 'new'), 1)
  })

  test('authors without a vote have one share together, however many keys they make', () => {
    const flood = Array.from({ length: 900 }, (_, n) => aBatch(`flood${n}`, { by: `key${n}`, bytes: 10 }))
    const listing = list([...flood, ...aChain('own', 50, { bytes: 20, at: 9_000 })])
    assert.ok(countIn(listing, 'own') >= 8, `${countIn(listing, 'own')}`)
  })

  test('two floods share a block even if one began much earlier', () => {
    const listing = list([
      ...aChain('a', 200, { bytes: 10 }),
      ...aChain('b', 200, { by: 'v1', bytes: 10, at: 500 }),
    ])
    assert.ok(countIn(listing, 'a') >= 33 && countIn(listing, 'b') >= 33, `${countIn(listing, 'b')}`)
  })
})

describe('bounded wait', () => {
  test('a batch of the largest size becomes final while small ones never stop coming', () => {
    const pools = powers.map(() => [...aChain('old', 10), aBatch('large', { bytes: 1_000, at: 20 })])
    const refill = (height) => {
      const more = Array.from({ length: 30 }, (_, n) =>
        aBatch(`${height}/${n}`, { bytes: 50, at: 100 * height }),
      )
      for (const pool of pools) pool.push(...more)
    }
    assert.ok(blocksOf(pools, { refill, isDone: (final) => final.includes('large') }).length <= 5)
  })

  /** Equal batches, of which each validator received another quarter first. */
  const inFourOrders = (bytes) =>
    powers.map((_, validator) =>
      Array.from({ length: 40 }, (_, n) =>
        aBatch(`${n}`, { by: 'follower', bytes, at: (n + 10 * validator) % 40 }),
      ),
    )

  for (const [entriesMax, bytes, heightsMax] of [
    [1_000, 200, 20],
    [1_000, 1_000, 80],
    [2, 10, 60],
  ])
    test(`validators that received batches in different orders agree on some (M = ${entriesMax}, ${bytes} bytes)`, () => {
      const isDone = (final) => final.length === 40
      assert.ok(
        blocksOf(inFourOrders(bytes), { rules: rulesWith({ entriesMax }), isDone }).length <= heightsMax,
      )
    })

  test('a Byzantine validator that lists ever new batches of its own starves no other batch', () => {
    const pools = inFourOrders(10)
    const spam = (height) => [0, 1].map((n) => aBatch(`spam${height}/${n}`, { bytes: 1, at: 100 * height }))
    const blocks = blocksOf(pools, {
      rules: rulesWith({ entriesMax: 2 }),
      refill: (height) => {
        for (const pool of pools) pool.push(...spam(height))
      },
      byzantine: (height) => spam(height).map(({ batch }) => ({ batchId: batch.id, receivedAt: 0 })),
      isDone: (final) => final.filter((name) => !name.startsWith('spam')).length === 40,
    })
    assert.ok(blocks.length <= 100, `${blocks.length}`)
  })
})

describe('tiny messages', () => {
  const listedOf = (maxBlockBytes, messageBytes) => {
    const pool = aChain('tiny', 400, { messages: 1_024, bytes: 1_024 * messageBytes })
    return 1_024 * list(pool, { rules: rulesWith({ maxBlockBytes }) }).entries.length
  }

  test('fill a default block at 16,384 messages, and a larger block in proportion', () => {
    assert.deepEqual([listedOf(2 ** 21, 10), listedOf(2 ** 23, 10)], [16_384, 65_536])
  })

  test("do not keep a quiet node's large batch from fitting beside a flood's", () => {
    const large = { messages: 10_000, bytes: 460_000 }
    const pool = [...aChain('flood', 80, large), aBatch('quiet', { ...large, by: 'v1', at: 1_000 })]
    assert.equal(countIn(list(pool, { rules: rulesWith(defaultLimits) }), 'quiet'), 1)
  })

  test('count by their bytes if they are larger, or in a block too small for that many', () => {
    assert.deepEqual([listedOf(2 ** 21, 256), listedOf(2 ** 17, 16)], [8_192, 8_192])
  })
})
