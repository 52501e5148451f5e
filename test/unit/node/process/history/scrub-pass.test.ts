import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { ScrubPass, type Stage } from '../../../../../src/node/process/history/scrub-pass.ts'
import { Bookmark } from '../../../../../src/state/storage/index.ts'
import { tempDir } from '../../../../support/scope.ts'

/** Two stages, each of which reads one item per block. The chain grows by a block with each. */
function aNode(t: TestContext, stepMs: number) {
  const node = { read: [] as string[], lines: [] as string[], failsAt: '' }
  const bookmark = new Bookmark(join(tempDir(t), 'scrubbed'))
  const stages = ['a', 'b'].map(
    (name): Stage => ({
      name,
      async *steps({ from, onStep }, last) {
        for (let at = from; at < last; at += 1) {
          if (node.failsAt === `${name}${at}`) throw new Error('failed')
          node.read.push(`${name}${at}`)
          yield onStep(at + 1, at + 1, last)
        }
      },
    }),
  )
  const log = { info: (_: object, line: string) => void node.lines.push(line) }
  const start = () =>
    new ScrubPass({
      stages,
      bookmark,
      log,
      tipHeight: () => 3 + node.read.length,
      elapsedMs: () => stepMs * node.read.length,
    })
  return { node, start }
}

test('a pass of the scrub resumes after a kill, a stop or a failure, and ends while the chain grows', async (t) => {
  for (const event of ['kill', 'stop', 'failure'])
    for (const failsAt of ['a2', 'b0', 'b1']) {
      const { node, start } = aNode(t, event === 'kill' ? 60_000 : 1)
      const pass = start()
      node.failsAt = failsAt
      await assert.rejects(Array.fromAsync(pass.steps()), /failed/)
      node.failsAt = ''
      if (event === 'stop') await pass.save()
      await Array.fromAsync((event === 'failure' ? pass : start()).steps())
      await start().steps().next()
      assert.equal(node.read.join(' '), 'a0 a1 a2 b0 b1 b2 a0', `${event} at ${failsAt}`)
    }
})

test('the scrub logs its progress every hour', async (t) => {
  const { node, start } = aNode(t, 1_800_000)
  await Array.fromAsync(start().steps())
  assert.deepEqual(node.lines.slice(1), [
    'the scrub is reading b (stage 2 of 2): 66% done, about 30 minutes left',
  ])
})
