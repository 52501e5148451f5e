// The home of a closed validator at which release 0.9.0 has denied node2 by name, while node2's published rotation was open, and
// node1 and an unknown peer by id. node2 owns a peer and an account. `access` is what that release printed.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { freePorts } from '../../support/free-ports.ts'
import { diseq } from '../../support/operators.ts'
import { unpackFiles } from '../../support/packed-files.ts'
import { NodeProcess } from '../../support/processes.ts'
import { waitFor } from '../../support/wait.ts'

const packed = readFileSync(new URL('../../data/denials-of-0.9.0.json.gz', import.meta.url))
const { home, peers, tokens, access } = JSON.parse(gunzipSync(packed).toString())

interface Access {
  readonly peers: readonly { peerId: string; reads: string[]; writes: string[] }[]
  readonly requests: readonly { deniedKeys: string[] }[]
}

const rightsIn = (view: Access) =>
  new Map(view.peers.map(({ peerId, reads, writes }) => [peerId, { reads, writes }]))

test('the denials of release 0.9.0 keep out the same peers, accounts and incoming keys', async (t) => {
  const httpPort = await freePorts(2)
  const node = new NodeProcess({
    name: 'node0',
    home: unpackFiles(t, home),
    httpPort,
    p2pAddress: '',
  }).ownedBy(t)
  await node.start('--http', `127.0.0.1:${httpPort}`, '--p2p', `/ip4/127.0.0.1/tcp/${httpPort + 1}`)
  const codeFor = async (token: string) =>
    (await node.get('/v1/blocks/1', { authorization: `Bearer ${token}` })).status
  await waitFor("its own account's token works", async () => (await codeFor(tokens.app)) === 200)
  assert.equal(await codeFor(tokens.dan), 401)

  const view = await waitFor('it has read the open request', async () => {
    const now: Access = JSON.parse((await diseq(['access', '--json', '--home', node.home])).out)
    return now.requests.length > 0 && now
  })
  assert.partialDeepStrictEqual(rightsIn(view), rightsIn(access))
  assert.deepEqual(view.requests[0].deniedKeys, [peers.newDan])
})
