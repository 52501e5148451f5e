import assert from 'node:assert/strict'
import { test } from 'node:test'
import { aPoolNode } from '../../../../support/submissions.ts'

const messageOf = (timestamp, fields = {}) => ({ data: new Uint8Array(100), timestamp, ...fields })
const both = [messageOf(0), messageOf(1)]

async function answerOf({ submissions }, messages) {
  const submission = await submissions.submitGroup(messages)
  return submission.kind === 'refused' ? [submission.code, submission.index] : 'accepted'
}

test('a group makes a batch of its own, between other messages and larger than the usual batch', async () => {
  const { submissions, published } = await aPoolNode({ maxBytes: 400 })
  const [first, group, last] = [[1, 2], [10, 11, 12, 13, 14], [3]].map((each) =>
    each.map((at) => messageOf(at)),
  )
  await Promise.all([submissions.submit(first), submissions.submitGroup(group), submissions.submit(last)])
  const timestamps = published.map(({ messages }) =>
    messages.filter(({ namespace }) => namespace === undefined).map(({ timestamp }) => timestamp),
  )
  assert.deepEqual(
    timestamps.find((each) => each.includes(10)),
    [10, 11, 12, 13, 14],
  )
})

test('a group that is sent again is accepted, while it is pending behind another batch and when it is final', async () => {
  const node = await aPoolNode()
  await node.submissions.submit([messageOf(9)])
  assert.deepEqual([await answerOf(node, both), await answerOf(node, both)], ['accepted', 'accepted'])
  assert.equal(node.published.length, 2)
  await node.finalize({ batches: node.published })
  assert.equal(await answerOf(node, both), 'accepted')
  assert.equal(node.mempool.held().size, 0)
})

test('a group that is pending at another node is accepted only if it is the same group there', async () => {
  for (const [theirs, answer] of [
    [both, 'accepted'],
    [
      [...both, messageOf(2)],
      ['not-a-group', 0],
    ],
    [[messageOf(1)], ['not-a-group', 1]],
  ]) {
    const node = await aPoolNode()
    const batch = node.chain.batch(theirs)
    await node.admission.offer({ batch, from: { kind: 'peer', peer: 'other' }, isPinned: false })
    assert.deepEqual(await answerOf(node, both), answer)
    assert.equal(node.published.length, answer === 'accepted' ? 1 : 0)
  }
})

test('a group is refused where a block could take a part of it', async () => {
  const after = async (final, messages) => {
    const node = await aPoolNode()
    await node.finalize({ messages: final })
    return answerOf(node, messages)
  }
  assert.deepEqual(await after([messageOf(0), messageOf(7), messageOf(1)], both), ['not-a-group', 0])
  assert.deepEqual(await after([messageOf(1)], both), ['not-a-group', 1])
  assert.deepEqual(await after([], [messageOf(0), messageOf(0)]), ['not-a-group', 1])
  assert.deepEqual(await after([], [messageOf(0), messageOf(1, { expiresAt: 90 })]), ['not-a-group', 1])
  const large = [0, 1, 2].map((at) => messageOf(at, { data: new Uint8Array(200_000) }))
  assert.deepEqual(await after([], large), ['too-large', undefined])
})

test('a group does not wait for messages to share its batch', async () => {
  const node = await aPoolNode({ spacingMinMs: 1_000 })
  for (const at of [0, 1, 2])
    void node.submissions
      .submitGroup([messageOf(at)])
      .then(() => node.submissions.submitGroup([messageOf(at + 3)]))
  await node.clock.pass(100)
  assert.equal(node.published.length, 6)
})
