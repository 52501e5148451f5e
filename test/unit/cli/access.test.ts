import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, ClientError } from '../../../src/client/index.ts'
import { loadConfig } from '../../../src/home/config.ts'
import { peerIdOfHome } from '../../../src/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/home/testnet.ts'
import { succeeds } from '../../support/backups.ts'
import { tempDir } from '../../support/scope.ts'

test('at a stopped node, undoing a denial adds nothing to the allowlist', async (t) => {
  t.mock.method(Client.prototype, 'status', () =>
    Promise.reject(new ClientError('unreachable', 'stopped', { node: '' })),
  )
  const folder = join(tempDir(t), 'net')
  makeTestnet(folder, defaultTestnetOptions, Date.now())
  const [home, peer] = [join(folder, 'node0'), peerIdOfHome(join(folder, 'node1'))]
  const listsAfter = async (verb: string) => {
    await succeeds('access', verb, peer, '--home', home)
    const { allowlist, denylist } = loadConfig({ home, env: {} })
    return [allowlist, denylist]
  }
  assert.deepEqual(await listsAfter('deny'), [[], [peer]])
  assert.deepEqual(await listsAfter('allow'), [[], []])
  assert.deepEqual(await listsAfter('allow'), [[peer], []])
})
