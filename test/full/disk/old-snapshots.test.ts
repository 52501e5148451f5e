// A restic repository that release 0.8.0 has written: an untagged snapshot as 0.7.0 made them, and then one of its own.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { checkHome } from '../../../src/node/check/check.ts'
import { peerIdOfHome } from '../../../src/state/home/keys.ts'
import { layoutOf, restoreServer, systemOf } from '../../../src/cli/systemd/index.ts'
import { unpackFiles } from '../../support/packed-files.ts'
import { tempDir } from '../../support/scope.ts'

const packed = readFileSync(new URL('../../data/restic-repository-of-0.8.0.json.gz', import.meta.url))
const { files, password, peerId, height } = JSON.parse(gunzipSync(packed).toString())

test('a snapshot of release 0.8.0 restores the home and the settings, and names a setting that it lacks', {
  skip: spawnSync('restic', ['version']).status === 0 ? false : 'the program restic is missing',
}, async (t) => {
  const [root, notes] = [tempDir(t), [] as string[]]
  const { home, nodeVariables, backupVariables } = layoutOf(root)
  await restoreServer({
    system: systemOf(process.env, root),
    env: { RESTIC_CACHE_DIR: join(root, 'cache') },
    home,
    repository: unpackFiles(t, files),
    password: { path: 'password', bytes: Buffer.from(password) },
    note: (text) => void notes.push(text),
    onProgress: () => undefined,
  })
  assert.deepEqual([peerIdOfHome(home), await checkHome({ home })], [peerId, { problems: [], height }])
  assert.equal(readFileSync(nodeVariables, 'utf8'), 'DISEQ_MAX_PEERS=17\n')
  assert.match(readFileSync(backupVariables, 'utf8'), /^BACKUP_ID=0123456789abcdef$/m)
  assert.match(notes.join(), /lacks \/etc\/diseq\/app.token, which was a symlink/)
})
