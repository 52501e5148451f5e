// A backup that release 0.7.0 wrote restores whole. It is of a running sole validator with the launch page's settings, and
// the same build made the proofs. One message is large enough for a value file.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { checkHome } from '../../../src/node/check/check.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { commandFile } from '../../support/command.ts'
import { freePorts } from '../../support/free-ports.ts'
import { unpackFiles } from '../../support/packed-files.ts'
import { tempDir } from '../../support/scope.ts'
import { spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

const packed = readFileSync(new URL('../../data/backup-of-0.7.0.json.gz', import.meta.url))
const { files, token, peerId, height, proofs } = JSON.parse(gunzipSync(packed).toString())

test('a backup of release 0.7.0 restores a closed node with its keys, token, blocks and proofs', async (t) => {
  const home = tempDir(t)
  await succeeds('restore', unpackFiles(t, files), '--home', home)
  assert.deepEqual(await checkHome({ home }), { problems: [], height })
  await refuses(/"diseq accounts set anna --of OWNER"/, 'accounts', 'list', '--home', home)
  await succeeds('accounts', 'set', 'anna', '--of', 'self', '--home', home)

  const port = await freePorts(2)
  const addresses = ['--http', `127.0.0.1:${port}`, '--p2p', `/ip4/127.0.0.1/tcp/${port + 1}`]
  spawn(t, process.execPath, [commandFile, 'start', '--home', home, ...addresses])
  const url = `http://127.0.0.1:${port}`
  const get = async (path: string) => {
    const reply = await fetch(url + path, { headers: { authorization: `Bearer ${token}` } })
    if (!reply.ok) throw new Error(`${path}: ${await reply.text()}`)
    return reply.json()
  }
  await waitFor('the node has started', () => existsSync(homePaths(home).processId))
  await assert.rejects(
    get('/v1/status'),
    /"status":503.*yet to confirm this token|yet to confirm this token.*"status":503/,
  )
  assert.match(await succeeds('status', '--home', home), /^DiseqAccessUnconfirmed: this node was restored/m)
  await succeeds('access', 'confirm', '--home', home)
  const status = await get('/v1/status')
  assert.deepEqual([status.peerId, status.finalHeight], [peerId, height])
  assert.match(status.signing.reason, /^not signing/)
  assert.equal(Object.keys(proofs).length, 3)
  for (const [id, proof] of Object.entries(proofs))
    assert.deepEqual(await get(`/v1/messages/${id}/proof`), proof)
  assert.equal((await fetch(`${url}/v1/blocks/1`)).status, 401)
})
