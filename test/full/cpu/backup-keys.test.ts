// A backup never replaces the only copy of a key.
import assert from 'node:assert/strict'
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { genesisToJson } from '../../../src/core/codec/index.ts'
import { backUp } from '../../../src/state/home/backup/backup.ts'
import { loadSettings } from '../../../src/state/home/config.ts'
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { nextKeysHome, requireWholeKeySet } from '../../../src/state/home/key-rotation.ts'
import { peerIdOfHome, randomKeys, sealKeys, writeKeys } from '../../../src/state/home/keys.ts'
import { attestersText, ForkFile } from '../../../src/state/storage/index.ts'
import { hashesIn, refuses, succeeds } from '../../support/backups.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { forkAt } from '../../support/forks.ts'
import { tempDir } from '../../support/scope.ts'
import { makeGenesisVectors } from '../../support/vectors/genesis-vectors.ts'

const genesisText = makeGenesisVectors().find(({ hash }) => hash !== null)?.text ?? ''

/** A home whose VRF key has its own file. */
function aHome(t: TestContext) {
  const folder = tempDir(t)
  const [home, backup] = [join(folder, 'home'), join(folder, 'backup')]
  const paths = homePaths(home)
  mkdirSync(home)
  writeFileSync(paths.genesis, genesisText)
  writeKeys(home, randomKeys({ hasOwnVrfSecret: true }))
  const save = () => succeeds('backup', backup, '--home', home)
  const isRefused = async (reason: RegExp) => {
    const before = hashesIn(backup)
    await refuses(reason, 'backup', backup, '--home', home)
    assert.deepEqual(hashesIn(backup), before)
  }
  const replaceKeys = () => {
    rmSync(paths.keys, { recursive: true })
    writeKeys(home, randomKeys())
  }
  return { folder, home, backup, paths, save, isRefused, replaceKeys }
}

test('a backup keeps the only copy of keys, unless the home has retired them', async (t) => {
  const { home, backup, paths, save, isRefused, replaceKeys } = aHome(t)
  await save()
  replaceKeys()
  await isRefused(/other keys/)
  appendFileSync(paths.config, `denylist: [${peerIdOfHome(backup)}]\n`)
  await save()
  writeFileSync(homePaths(backup).nodeSeed, 'damaged')
  await save()
  assert.equal(peerIdOfHome(backup), peerIdOfHome(home))
})

test('a backup keeps a lost voting or VRF key, unless a signer with another home is set', async (t) => {
  const { folder, home, backup, paths, save, isRefused } = aHome(t)
  await save()
  sealKeys(home, 'a passphrase')
  await save()
  symlinkSync(home, join(folder, 'link'))
  for (const signer of ['off', paths.signerSocket, join(folder, 'link', 'signer.sock')]) {
    writeFileSync(paths.config, `signer: ${signer}\n`)
    for (const path of [paths.votingSeed, paths.vrfSeed]) {
      renameSync(path, join(folder, 'lost'))
      await isRefused(/seed: key file not found, but the backup/)
      renameSync(join(folder, 'lost'), path)
    }
  }
  writeFileSync(paths.config, 'signer: /run/signer/signer.sock\n')
  for (const path of [paths.votingSeed, paths.vrfSeed]) rmSync(path)
  await save()
  assert.equal(existsSync(homePaths(backup).votingSeed), false)
})

test("a signer's backup is kept if its home was set up anew, but not if it only gained a node key", async (t) => {
  const { folder, paths, save } = aHome(t)
  renameSync(paths.nodeSeed, join(folder, 'node.seed'))
  await save()
  renameSync(join(folder, 'node.seed'), paths.nodeSeed)
  await save()
  const signer = aHome(t)
  rmSync(signer.paths.nodeSeed)
  await signer.save()
  signer.replaceKeys()
  await signer.isRefused(/other keys than the home's, another keys.voting.seed/)
})

test('a backup keeps its keys while they are copied back one at a time', async (t) => {
  const { backup, paths, save, isRefused, replaceKeys } = aHome(t)
  await save()
  replaceKeys()
  const saved = homePaths(backup)
  for (const name of ['nodeSeed', 'votingSeed', 'vrfSeed'] as const) {
    await isRefused(/other keys|not found/)
    copyFileSync(saved[name], paths[name])
  }
  await save()
})

test('a backup keeps a VRF key that was lost after the keys were encrypted', async (t) => {
  const { home, paths, save, isRefused } = aHome(t)
  await save()
  sealKeys(home, 'a passphrase')
  rmSync(paths.vrfSeed)
  await isRefused(/vrf.seed: key file not found/)
})

test('a backup keeps an encrypted key whose file has changed by anything but "diseq keys"', async (t) => {
  const { home, paths, save, isRefused } = aHome(t)
  sealKeys(home, 'a passphrase')
  await save()
  const text = readFileSync(paths.votingSeed, 'utf8')
  writeFileSync(
    paths.votingSeed,
    text.replace(/.\n/, (last) => (last[0] === '0' ? '1' : '0')),
  )
  await isRefused(/another keys.voting.seed/)
})

test("a signer's backup is replaced after a rotation", async (t) => {
  const { backup, paths, save, replaceKeys } = aHome(t)
  rmSync(paths.nodeSeed)
  await save()
  replaceKeys()
  rmSync(paths.nodeSeed)
  await save()
  assert.deepEqual(hashesIn(homePaths(backup).keys), hashesIn(paths.keys))
})

test('a backup is refused while a rotation has replaced only some keys, even into a new directory', async (t) => {
  const { home, paths, save } = aHome(t)
  writeFileSync(paths.config, `denylist: [${peerIdOfHome(home)}]\n`)
  writeKeys(nextKeysHome(home), randomKeys({ hasOwnVrfSecret: true }))
  for (const name of ['nodeSeed', 'vrfSeed', 'votingSeed'] as const) {
    copyFileSync(homePaths(nextKeysHome(home))[name], paths[name])
    if (name !== 'votingSeed') await refuses(/being replaced/, 'backup', `${home}.backup`, '--home', home)
  }
  await save()
})

test('a copy of keys that have been replaced since is refused', async (t) => {
  const { home, backup, paths, save } = aHome(t)
  await save()
  requireWholeKeySet(backup, home)
  rmSync(paths.vrfSeed)
  assert.throws(() => requireWholeKeySet(backup, home), /being replaced/)
})

test('a backup has the keys and the date of its start, whatever happens while it copies the database', async (t) => {
  const { home, backup, paths } = aHome(t)
  const { chain } = await makeEraHome(join(home, 'other'), { eraBlocks: 100_000, height: 1 })
  writeFileSync(paths.genesis, genesisToJson(chain.genesis))
  renameSync(homePaths(join(home, 'other')).database, paths.database)
  const keys = hashesIn(paths.keys)
  t.mock.timers.enable({ apis: ['Date'], now: 1_000 })
  const { time } = await backUp({
    ...{
      home,
      directory: backup,
      settings: loadSettings({ home, env: {} }),
      hasKeys: true,
      hasDatabase: true,
    },
    onProgress() {
      rmSync(paths.keys, { recursive: true, force: true })
      t.mock.timers.tick(1)
    },
    onWarning: assert.fail,
  })
  assert.deepEqual([existsSync(paths.keys), hashesIn(homePaths(backup).keys), time], [false, keys, 1_000])
})

test('a backup keeps a retired key that is damaged in the home, but not one that was deleted', async (t) => {
  const { paths, save, isRefused } = aHome(t)
  const retired = join(paths.keys, 'retired', `before-${'0'.repeat(16)}`)
  const { votingSeed } = homePaths(retired)
  writeKeys(retired, randomKeys())
  await save()
  const intact = readFileSync(votingSeed, 'utf8')
  for (const text of ['', 'damaged', 'a'.repeat(64)]) {
    writeFileSync(votingSeed, text)
    await isRefused(/retired.*voting.seed: it differs from the key in/)
  }
  writeFileSync(votingSeed, intact)
  sealKeys(retired, 'a passphrase')
  await save()
  rmSync(retired, { recursive: true })
  await save()
})

test('a damaged record of forks or attesters replaces no backup', async (t) => {
  const { paths, save, isRefused } = aHome(t)
  await save()
  for (const path of [paths.forks, paths.attesters]) {
    writeFileSync(path, '{"damaged')
    await isRefused(/(forks|attesters).json.* corrupted/)
    rmSync(path)
  }
  await save()
})

test('a home that has lost a fork or its resolution replaces no backup that has them', async (t) => {
  const { paths, save, isRefused } = aHome(t)
  const file = new ForkFile(paths.forks)
  const resolved = { ...forkAt(7), followed: forkAt(7).finalizations[0].blockId }
  await file.save([forkAt(7)])
  await save()
  await file.save([resolved])
  await save()
  for (const lose of [
    () => rmSync(paths.forks),
    () => file.save([forkAt(7)]),
    () => file.save([forkAt(9)]),
  ]) {
    await lose()
    await isRefused(/forks.json: it lacks forks/)
  }
  await file.save([resolved, forkAt(9)])
  await save()
})

test('a home that has lost attester lists replaces no backup that has them', async (t) => {
  const { paths, save, isRefused } = aHome(t)
  const card = { validator: 0, address: new Uint8Array(20).fill(1), card: new Uint8Array(64).fill(2) }
  const keep = (...powers: number[]) => {
    const lists = powers.map((power) => ({
      height: power,
      threshold: power,
      attesters: [{ ...card, power }],
      attestations: [],
    }))
    writeFileSync(
      paths.attesters,
      attestersText({ cards: [card], lists }, readGenesisFile(paths.genesis).hash),
    )
  }
  keep(1, 2)
  await save()
  for (const lose of [() => rmSync(paths.attesters), () => keep(), () => keep(2, 3)]) {
    lose()
    await isRefused(/attesters.json: it lacks attester lists/)
  }
  keep(1, 2, 3)
  await save()
})
