import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestSlots } from '../../../../../src/node/network/requests/slots.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

const view = { name: 'view', inboundPerPeer: 4, inboundMax: 32 }
const [validator, follower] = ['validator', 'follower'] as [PeerId, PeerId]
const MiB = 1024 * 1024

/** Slots of which fifty untrusted peers have taken all that they can. */
function crowded() {
  const slots = new RequestSlots((peer) => peer === validator)
  const takeAll = (peer: PeerId) => Array.from({ length: 9 }, () => slots.take(view, peer) ?? []).flat()
  const held = Array.from({ length: 50 }, (_, at) => takeAll(`untrusted ${at}` as PeerId)).flat()
  return { slots, takeAll, held }
}

test('a validator finds its slots however many untrusted peers hold theirs', () => {
  assert.equal(crowded().takeAll(validator).length, view.inboundPerPeer)
})

test('an untrusted peer has one slot of its own when the shared ones are taken', () => {
  const { slots, takeAll, held } = crowded()
  assert.equal(held.length, 32 + (50 - 32 / 4))
  const own = takeAll(follower)
  assert.equal(own.length, 1)
  assert.equal(slots.take({ ...view, name: 'blocks', inboundMax: 0 }, follower), undefined, 'for all kinds')
  for (const release of [...held, ...own]) release()
  assert.equal(takeAll(follower).length, view.inboundPerPeer)
})

test('incomplete requests hold no slot, and their bytes are bounded for each untrusted peer', () => {
  const slots = new RequestSlots((peer) => peer === validator)
  const [first, second] = [slots.receive(follower), slots.receive(follower)]
  assert.ok(first.add(4 * MiB) && second.add(MiB))
  assert.equal(second.add(1), false)
  assert.notEqual(slots.take({ ...view, inboundPerPeer: 1 }, follower), undefined)
  first.end()
  assert.ok(second.add(MiB))
  assert.ok(slots.receive(validator).add(16 * MiB))
})
