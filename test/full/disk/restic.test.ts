// The command of the systemd unit for backups, with the real restic.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { loseDisk, runToSuccess } from '../../support/backup-processes.ts'
import { hashesIn, succeeds } from '../../support/backups.ts'
import { TestNetwork } from '../../support/processes.ts'
import { tempDir } from '../../support/scope.ts'

test("a validator signs again from the backup unit's restic snapshot, twice, and from its keys alone", {
  skip: spawnSync('restic', ['version']).status === 0 ? false : 'the program restic is missing',
}, async (t) => {
  const network = await TestNetwork.running(t, { powers: [9, 1] })
  const node = network.node(1)
  await network.finalize(Buffer.alloc(50_000, 1))
  // A start moves the log into a table.
  await node.stop()
  await network.start([1])
  const [folder, etc] = [tempDir(t), tempDir(t)]
  const variables = {
    DISEQ_HOME: node.home,
    BACKUP_DIR: join(folder, 'backup'),
    RESTIC_REPOSITORY: join(folder, 'repository'),
    STATE_DIRECTORY: tempDir(t),
    RESTIC_CACHE_DIR: join(folder, 'cache'),
    RESTIC_PASSWORD_FILE: join(etc, 'backup.password'),
  }
  writeFileSync(variables.RESTIC_PASSWORD_FILE, 'secret\n')
  for (const name of ['diseq.env', 'backup.env']) writeFileSync(join(etc, name), '')
  await runToSuccess(t, ['restic', 'init'], variables)
  const unit = readFileSync(new URL('../../../config/systemd/diseq-backup.service', import.meta.url), 'utf8')
  let output = ''
  for (const day of [1, 2]) {
    await network.finalize(`day ${day}`)
    output = ''
    for (const [, line = ''] of unit.matchAll(/^ExecStart=\/usr\/bin\/env (.*)/gm)) {
      const words = line
        .split(' ')
        .map((word) => word.replace('/etc/diseq', etc).replace(/\$\{BACKUP_DIR}/, variables.BACKUP_DIR))
      output += await runToSuccess(t, words, variables)
    }
  }
  // The linked table is not read again. All other files are copies, as are the settings.
  assert.ok(Number(/Files:.* (\d+) unmodified/.exec(output)?.[1]) > 0, output)
  const keysAlone = join(folder, 'keys')
  await succeeds('backup', keysAlone, '--home', node.home)
  await runToSuccess(t, ['restic', 'restore', 'latest', '--target', join(folder, 'restored')], variables)
  const snapshot = join(folder, 'restored', variables.BACKUP_DIR)
  const before = hashesIn(snapshot)

  for (const [round, backup] of [snapshot, snapshot, keysAlone].entries()) {
    await loseDisk(node)
    await network.finalize(`without it ${round}`)
    await succeeds('restore', backup, '--home', node.home)
    assert.equal(existsSync(join(homePaths(node.home).database, 'starting')), false)
    await network.start([1])
    await network.finalize(Buffer.alloc(50_000, `with it ${round}`), node)
    assert.match(await succeeds('status', '--home', node.home), /voting key +signing/)
    await node.stop()
    await succeeds('check', '--home', node.home)
  }
  assert.deepEqual(hashesIn(snapshot), before)
})
