// Heights with more views than a proposal carries certificates for, and than a core keeps votes for.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ManyViewsCase, manyViewsCases, withManyViews } from '../../src/simulation/index.ts'
import { Random } from '../../src/simulation/world/random.ts'
import { isLong } from '../support/extent.ts'
import { testSeed } from '../support/seed.ts'
import { passes, scripted } from './scripted.ts'

async function survives(views: ManyViewsCase['views'], trouble: ManyViewsCase['trouble']): Promise<void> {
  const { marks, messages } = await passes(
    withManyViews(scripted(), new Random(testSeed), { views, trouble }),
  )
  assert.ok(marks['a height took more than 64 views'])
  assert.equal(messages, 3)
}

test('a block that was notarized more than 64 views ago still rules out a new one', () =>
  survives('notarized, then nullified', 'unjustified proposals'))

test('a leader that restarts in a late view sends a proposal that others accept', () =>
  survives('notarized, then nullified', 'a power failure'))

test('a validator that missed more than 64 views fetches their certificates, and votes', () =>
  survives('nullified', 'a validator that returns'))

test('a block that was notarized in more than 64 views becomes final after a power failure', () =>
  survives('notarized', 'a power failure'))

if (isLong)
  for (const { views, trouble } of manyViewsCases)
    test(`more than 64 views are ${views}; trouble: ${trouble}`, () => survives(views, trouble))
