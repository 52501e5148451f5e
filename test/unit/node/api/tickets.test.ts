import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { FastifyReply } from 'fastify'
import { Tickets } from '../../../../src/node/api/tickets.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'

const linesOf = (...texts: string[]) => texts.map((text) => ({ data: Buffer.from(text).toString('base64') }))

function aWriter(t: Parameters<typeof callsTo>[0]) {
  const calls = callsTo(t)
  const send = async (...texts: string[]) => {
    const reply = await calls.post('/v1/messages', linesOf(...texts))
    return { ticket: reply.headers['diseq-ticket'], ids: reply.json().ids as [MessageId, ...MessageId[]] }
  }
  /** The settled ticket, the height and the dropped ticket. */
  const settled = async () => {
    await turn()
    const header = String((await calls.get('/v1/status')).headers['diseq-settled'])
    const [ticket, height, blockId, dropped] = header.split('/')
    assert.equal(blockId, calls.node.tip().blockId)
    return [ticket, height, dropped].map(Number)
  }
  return { ...calls, send, settled }
}

test('a ticket settles when its last message is final, and costs no lookup', async (t) => {
  const { node, send, settled } = aWriter(t)
  const { mock } = t.mock.method(node, 'messageStates')
  assert.deepEqual(await settled(), [0, 0, 0])
  assert.deepEqual([(await send('a')).ticket, (await send('b', 'c')).ticket], ['1', '2'])
  assert.deepEqual(await settled(), [0, 0, 0])
  node.finalise(2)
  assert.deepEqual(await settled(), [1, 1, 0])
  node.finalise()
  assert.deepEqual(await settled(), [2, 2, 0])
  assert.equal(mock.callCount(), 0)
})

test('a ticket of final duplicates settles without a further block, and one of pending duplicates waits', async (t) => {
  const { node, send, settled } = aWriter(t)
  await send('a')
  await send('a')
  assert.deepEqual(await settled(), [0, 0, 0])
  node.finalise()
  await send('a')
  assert.deepEqual(await settled(), [3, 1, 0])
})

test('a message that expires marks its ticket as dropped, and no later one', async (t) => {
  const { node, send, settled } = aWriter(t)
  await send('a')
  const { ids } = await send('b', 'c')
  await send('d')
  node.expire(ids[0], 'too late')
  assert.deepEqual(await settled(), [0, 0, 0])
  node.finalise()
  assert.deepEqual(await settled(), [3, 1, 2])
})

test('a message that leaves the pool without any event counts as dropped', async (t) => {
  const { node, send, settled } = aWriter(t)
  await send('a')
  await send('b')
  t.mock.method(node, 'isPending', () => false)
  node.finalise(1)
  assert.deepEqual(await settled(), [2, 1, 2])
})

test('a ticket stays open during its lookup, and counts as dropped if that fails', async (t) => {
  const { node, send, settled } = aWriter(t)
  node.expire((await send('a')).ids[0], 'too late')
  await send('b')
  const lookup = Promise.withResolvers<never>()
  t.mock.method(node, 'messageStates', () => lookup.promise)
  t.mock.method(node, 'isPending', () => false)
  node.finalise(0)
  assert.deepEqual(await settled(), [1, 1, 1])
  lookup.reject(new Error('the disk failed'))
  assert.deepEqual(await settled(), [2, 1, 2])
})

test('every response that a writer reads names what has settled, also after a wait', async (t) => {
  const { node, post } = aWriter(t)
  const submitted = node.nextSubmission()
  const waiting = post('/v1/messages?wait=final', linesOf('a'))
  await submitted
  await turn()
  node.finalise()
  const reply = await waiting
  const { ids } = reply.json()
  const replies = [
    reply,
    await post('/v1/messages/states', { ids }),
    await post('/v1/messages/proofs', { ids }),
  ]
  for (const { headers } of replies) assert.equal(headers['diseq-settled'], `1/1/${node.tip().blockId}/0`)
})

test('requests get no ticket while too many messages are open', async () => {
  const node = new FakeNode()
  const tickets = new Tickets(node, 3)
  tickets.start()
  const ticketOf = async (...texts: string[]) => {
    const messages = texts.map((text) => ({ data: Buffer.from(text), timestamp: 0 }))
    const submission = await node.submitMessages(messages, { address: '' })
    assert(submission.kind === 'accepted')
    let ticket: unknown
    const header = (_: string, value: unknown) => {
      ticket = value
    }
    tickets.issue({ header } as FastifyReply, submission.ids)
    return ticket
  }
  assert.deepEqual(
    [await ticketOf('a', 'b'), await ticketOf('c', 'd'), await ticketOf('e')],
    ['1', undefined, '2'],
  )
  node.finalise()
  assert.equal(await ticketOf('f', 'g', 'h'), '3')
})
