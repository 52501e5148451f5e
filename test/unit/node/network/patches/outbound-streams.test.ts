import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Connection, PeerId } from '@libp2p/interface'
import { openSideBySide } from '../../../../../src/node/network/patches/outbound-streams.ts'

const peer = (name: string) => ({ toString: () => name }) as PeerId
const connection = (id: string) => ({ id }) as Connection

/** Imitates one property of gossipsub: it waits for one call of its method before the next. */
function aPubsub() {
  const opened: string[] = []
  const answers: (() => void)[] = []
  const pubsub = {
    createOutboundStream: (to: PeerId, { id }: Connection) => {
      opened.push(`${to}/${id}`)
      return new Promise<void>((resolve) => answers.push(resolve))
    },
  }
  openSideBySide(pubsub)
  return { pubsub, opened, answer: (index: number) => answers[index]?.() }
}

test('a peer that does not answer keeps no other from its stream', async () => {
  const { pubsub, opened } = aPubsub()
  for (const name of ['frozen', 'b', 'c']) await pubsub.createOutboundStream(peer(name), connection('1'))
  assert.deepEqual(opened, ['frozen/1', 'b/1', 'c/1'])
})

test('a peer has one stream opened at a time, then on the latest connection that came meanwhile', async () => {
  const { pubsub, opened, answer } = aPubsub()
  for (const id of ['1', '2', '3']) await pubsub.createOutboundStream(peer('a'), connection(id))
  assert.deepEqual(opened, ['a/1'])
  answer(0)
  await new Promise(setImmediate)
  assert.deepEqual(opened, ['a/1', 'a/3'])
  answer(1)
  await new Promise(setImmediate)
  await pubsub.createOutboundStream(peer('a'), connection('4'))
  assert.deepEqual(opened, ['a/1', 'a/3', 'a/4'])
})

test('a library that opens its streams in another way is an error at the start', () => {
  assert.throws(() => openSideBySide({}), /createOutboundStream/)
})
