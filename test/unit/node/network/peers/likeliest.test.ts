import assert from 'node:assert/strict'
import { test } from 'node:test'
import { likeliestFirst } from '../../../../../src/node/network/peers/likeliest.ts'

const onMany = [
  '/ip4/127.0.0.1/tcp/9080',
  '/ip4/172.17.0.1/tcp/9080',
  '/ip4/10.0.0.5/tcp/9080',
  '/ip6/2a00::5/tcp/9080',
]

test('the address with the host of a peer’s connection comes first', () => {
  assert.deepEqual(likeliestFirst(onMany, '/ip4/10.0.0.5/tcp/51234'), [
    '/ip4/10.0.0.5/tcp/9080',
    '/ip6/2a00::5/tcp/9080',
    '/ip4/172.17.0.1/tcp/9080',
    '/ip4/127.0.0.1/tcp/9080',
  ])
})

test('the peer’s port at the host of its connection is tried if the peer does not name that host', () => {
  const behindRouter = ['/ip4/127.0.0.1/tcp/9080', '/ip4/192.168.1.2/tcp/9080']
  assert.deepEqual(likeliestFirst(behindRouter, '/ip4/8.8.4.4/tcp/51234'), [
    '/ip4/8.8.4.4/tcp/9080',
    '/ip4/192.168.1.2/tcp/9080',
    '/ip4/127.0.0.1/tcp/9080',
  ])
  const announced = ['/dns4/a.example/tcp/443']
  assert.deepEqual(likeliestFirst(announced, '/ip4/8.8.4.4/tcp/51234'), [
    '/dns4/a.example/tcp/443',
    '/ip4/8.8.4.4/tcp/443',
  ])
})

test('a peer that this node dialled, or that names no address, is given none', () => {
  assert.deepEqual(likeliestFirst(['/ip4/192.168.1.2/tcp/9080']), ['/ip4/192.168.1.2/tcp/9080'])
  assert.deepEqual(likeliestFirst([], '/ip4/8.8.4.4/tcp/51234'), [])
})
