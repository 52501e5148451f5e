import assert from 'node:assert/strict'
import { test } from 'node:test'
import { channelOf, gossipChannels, rulesOfTopic } from '../../../../../src/node/network/frames/topics.ts'

test('every kind of frame but a block has one gossip topic among validators', () => {
  const amongValidators = gossipChannels.filter((channel) => channel !== 'followers')
  const carried = amongValidators.flatMap((channel) => rulesOfTopic(channel).carries)
  assert.deepEqual([...carried].sort(), [
    'batch',
    'certificate',
    'evidence',
    'pool-commitment',
    'proposal',
    'vote',
  ])
  for (const channel of amongValidators)
    for (const kind of rulesOfTopic(channel).carries) assert.equal(channelOf[kind], channel)
})

test('votes are published before proposals, and those before messages', () => {
  assert.deepEqual(gossipChannels, ['commitments', 'proposals', 'messages', 'followers'])
})
