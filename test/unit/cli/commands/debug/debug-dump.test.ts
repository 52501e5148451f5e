import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeDump } from '../../../../../src/cli/commands/debug/debug-dump.ts'
import { peerIdOfHome, writeKeys } from '../../../../../src/state/home/keys.ts'
import { defer, tempDir } from '../../../../support/scope.ts'
import { keysOf } from '../../../../support/set-changes.ts'

test('a dump has answers of its own node alone, whoever has the port now', async (t) => {
  const home = tempDir(t)
  writeKeys(home, keysOf(1))
  const own = peerIdOfHome(home)
  let answer = ''
  const server = createServer((_, response) => response.end(answer)).listen(0, '127.0.0.1')
  defer(t, () => server.close())
  await once(server, 'listening')
  const node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const dump = async (peerId: unknown) => {
    answer = peerId === undefined ? '<html>' : JSON.stringify({ peerId })
    const folder = join(home, `dump ${peerId}`)
    const { missing } = await makeDump({
      home,
      folder,
      node,
      env: {},
      isHeapWanted: false,
      onProgress: () => {},
    })
    return {
      has: existsSync(join(folder, 'status.json')),
      said: missing.find((line) => line.startsWith(node)),
    }
  }
  assert.deepEqual(await dump(own), { has: true, said: undefined })
  for (const [peerId, sentence] of [
    [
      '12D3KooWother',
      /a different node responds at this address: 12D3KooWother, but this home's node is 12D3KooW/,
    ],
    [undefined, /no DISEQ node responds at this address/],
  ]) {
    const { has, said } = await dump(peerId)
    assert.equal(has, false)
    assert.match(said, sentence)
  }
  server.close()
  await once(server, 'close')
  assert.match((await dump('nobody')).said, /no node is running there; start it/)
})

test('a dump has the options of the environment, and no passphrase', async (t) => {
  const home = tempDir(t)
  const server = createServer((_, response) => response.end('{}')).listen(0, '127.0.0.1')
  defer(t, () => server.close())
  await once(server, 'listening')
  const folder = join(home, 'dump')
  const env = {
    DISEQ_LOG_LEVEL: 'debug',
    DISEQ_PASSPHRASE: 'open sesame',
    DISEQ_PASSPHRSE: 'open sesame',
    HOME: '/home/anna',
  }
  const node = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { files } = await makeDump({ home, folder, node, env, isHeapWanted: false, onProgress: () => {} })
  assert.deepEqual(JSON.parse(readFileSync(join(folder, 'environment.json'), 'utf8')), {
    DISEQ_LOG_LEVEL: 'debug',
    DISEQ_PASSPHRASE: '(redacted)',
    DISEQ_PASSPHRSE: '(redacted)',
  })
  for (const name of files) assert.doesNotMatch(readFileSync(join(folder, name), 'utf8'), /sesame/)
})
