// A server that the last release has installed is upgraded under a real systemd. Errors are then planted in its backups and
// settings, and each must raise the alarm or be refused.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { root } from '../support/manual/steps.ts'
import { isCommitMissing, lastRelease, unpackRelease } from '../support/programs/earlier-release.ts'
import { tempDir } from '../support/scope.ts'
import { readableFiles } from '../support/systemd/environment-files.ts'
import { lacksServers, Site, type SystemdServer } from '../support/systemd/servers.ts'
import {
  backsUpAfter,
  type Chapters,
  compareFiles,
  launchAlone,
  Story,
  statusOf,
  withRestic,
} from '../support/systemd/story.ts'
import { waitFor } from '../support/wait.ts'

const skip = lacksServers() || (isCommitMissing(lastRelease) && 'the history lacks the last release')
const repository = '/srv/shared/backup.anna.example/diseq'
const restic = `restic -r ${repository} -p /etc/diseq/backup.password --no-cache`
const dropIns = '/etc/systemd/system/diseq.service.d'
const restore = `diseq service restore --home /var/lib/trial --restic-repository ${repository} \\
  --restic-password-file <(cat /etc/diseq/backup.password)`

/** The job must fail, raise the alarm with this cause, and leave the time of the last good backup as it was. */
async function assertAlarm(server: SystemdServer, cause: RegExp): Promise<void> {
  const { time } = (await statusOf(server)).backup ?? assert.fail('the node has no backups')
  await server.type('! systemctl restart diseq-backup')
  await waitFor(`the alarm says ${cause}`, async () => {
    const { alarms = [], backup } = await statusOf(server)
    assert.equal(backup?.time, time)
    return cause.test(alarms.find(({ name }) => name === 'DiseqBackupFailed')?.problem ?? '')
  })
}

async function assertRecovery(server: SystemdServer): Promise<void> {
  await backsUpAfter(server, () => server.type('systemctl restart diseq-backup'))
  await waitFor('the alarm ends', async () => (await statusOf(server)).backup?.problem === null)
}

const chapters: Chapters = {
  async 'the server upgrades, and the snapshot of the last release restores'(story, tarball) {
    const anna = story.server('anna')
    const [{ id }] = JSON.parse(await anna.type(`${restic} snapshots --json`))
    await anna.type(`cp ${tarball} .
      echo DISEQ_MAX_PEERS=19 >> /etc/diseq/diseq.env
      printf '[Service]\\nMemoryMax=4G\\n' > ${dropIns}/20-own.conf; systemctl daemon-reload`)
    await backsUpAfter(anna, () =>
      story.follow('anna', 'docs/run/upgrade.md', '').then(() => compareFiles(anna)),
    )
    assert.doesNotMatch(
      await anna.type('diseq service install'),
      /^write|restart is due|not compared|Warning/m,
    )
    assert.equal(await anna.type('systemd-analyze verify --man=no /etc/systemd/system/diseq*.service'), '')
    await anna.type(`${restore} --snapshot ${id}; diseq check --home /var/lib/trial
      cmp /var/lib/{trial,diseq}/keys/voting.seed; rm -r /var/lib/trial`)
    await anna.type(`cat /etc/diseq/diseq.env ${dropIns}/20-own.conf`, 'DISEQ_MAX_PEERS=19', 'MemoryMax=4G')
    await anna.type('stat -c %U /var/backups/diseq/keys/voting.seed', 'diseq')
    await anna.type('systemctl is-active diseq-backup.timer diseq-changes.timer', 'active', 'active')
    // From here on, only the test starts the job.
    await anna.type('systemctl stop diseq-changes.timer')
  },

  async 'a change of accounts or settings starts the job, and nothing else does'(story) {
    const anna = story.server('anna')
    const lastStart = () => anna.type('systemctl show --property=InactiveExitTimestampMonotonic diseq-backup')
    for (const change of [
      'diseq accounts add drill --read-only --of self',
      'echo hush > /etc/diseq/other.token',
    ]) {
      const before = await lastStart()
      await compareFiles(anna)
      assert.equal(await lastStart(), before)
      await backsUpAfter(anna, () => anna.type(change).then(() => compareFiles(anna)))
    }
  },

  async 'a lost server comes back from its repository'(story, tarball) {
    const [lost, spare] = [story.server('anna'), await story.site.boot('spare')]
    copyFileSync(lost.pathOf('/etc/diseq/backup.password'), spare.pathOf('/root/backup.password'))
    await spare.type(`npm install -g ${tarball}
export DISEQ_HOME=/var/lib/diseq`)
    await story.whenSettled(async () => {
      await lost.type('systemctl stop diseq; systemctl start diseq-backup')
      await lost.destroy()
      story.servers.set('anna', spare)
      const flags =
        '--restic-repository sftp:backup.anna.example:diseq --restic-password-file backup.password'
      // The second restore is into a home that the node's user owns.
      await spare.type(`diseq service restore ${flags}; rm -r /var/lib/diseq/database; diseq service restore ${flags}
        cp /etc/diseq/app.token .; diseq access confirm; diseq signing resume --now --yes
        diseq service install; systemctl stop diseq-changes.timer`)
    })
    await spare.type('cat /etc/diseq/{diseq.env,other.token}', 'DISEQ_MAX_PEERS=19', 'hush')
    assert.equal(await spare.type('find /var/lib/diseq ! -user diseq -o -name database.download'), '')
  },

  async 'the node does not start without its settings, or with a line that systemd skips'(story) {
    const anna = story.server('anna')
    await anna.type('systemctl stop diseq; mv /etc/diseq/diseq.env .; ! systemctl start diseq')
    await anna.type(
      'systemctl stop diseq; ! diseq service install',
      'diseq: /etc/diseq/diseq.env: settings file not found…',
    )
    await anna.type(
      '(cat diseq.env; echo export DISEQ_PEX=off) > /etc/diseq/diseq.env; systemctl restart diseq',
    )
    await anna.until(
      'systemctl is-failed diseq && journalctl -u diseq -o cat',
      'diseq: /etc/diseq/diseq.env, line 3: …"export"…',
    )
    await anna.type('mv diseq.env /etc/diseq/; diseq service install; systemctl stop diseq-changes.timer')
  },

  async 'a setting in a drop-in is refused, and the node still starts'(story) {
    const anna = story.server('anna')
    await anna.type(
      `systemctl stop diseq; printf '[Service]\\nEnvironment="A=a b" DISEQ_PEX=off\\n' > ${dropIns}/override.conf`,
    )
    await anna.type('! diseq service install', 'diseq: a drop-in of diseq.service sets DISEQ_PEX, …')
    await anna.type(
      'systemctl is-active diseq; systemctl stop diseq-changes.timer; ! systemctl restart diseq-backup',
    )
    await waitFor('the alarm names it', async () =>
      /DISEQ_PEX/.test((await statusOf(anna)).backup?.problem ?? ''),
    )
    await anna.type(`rm ${dropIns}/override.conf; systemctl daemon-reload; systemctl restart diseq`)
    await assertRecovery(anna)
  },

  async "the manual's tasks work"(story) {
    for (const heading of ['Uninstall', 'Install the service'])
      await story.follow('anna', 'docs/run/service.md', heading)
    await backsUpAfter(story.server('anna'), () =>
      story.follow('anna', 'docs/run/backup.md', 'Check the backups'),
    )
    await story.server('anna').type('systemctl stop diseq-changes.timer')
  },

  async 'an empty snapshot raises the alarm'(story) {
    const anna = story.server('anna')
    await withRestic(anna, '[ $1 != backup ] || { shift; set -- backup --exclude /var/backups "$@"; }', () =>
      assertAlarm(anna, /lacks all or part of \/var\/backups\/diseq\/backup.json/),
    )
    await assertRecovery(anna)
  },

  async 'a missing pack raises the alarm'(story) {
    const anna = story.server('anna')
    const pack = (await anna.type(`ls -S ${repository}/data/*/* | sed -n 1p`)).trim()
    await anna.type(`mv ${pack} pack`)
    await assertAlarm(anna, /restic check failed/)
    await anna.type(`mv pack ${pack}`)
    await assertRecovery(anna)
  },

  async 'a wrong password raises the alarm'(story) {
    const anna = story.server('anna')
    await anna.type('mv /etc/diseq/backup.password .; echo wrong > /etc/diseq/backup.password')
    await assertAlarm(anna, /another password/)
    await anna.type('mv backup.password /etc/diseq/')
  },

  async 'a job without its variables, or without its program, raises the alarm'(story) {
    const anna = story.server('anna')
    await anna.type('mv /etc/diseq/backup.env .')
    await assertAlarm(anna, /backup.env: settings file not found/)
    await anna.type('mv backup.env /etc/diseq/')
    await assertRecovery(anna)
    await anna.type('mv /usr/local/bin/diseq{,.away}')
    await assertAlarm(anna, /its job could not start/)
    await anna.type('mv /usr/local/bin/diseq{.away,}')
  },

  async "a symlink that the node's user has made shows it nothing of root's"(story) {
    const anna = story.server('anna')
    await anna.type(`cd /var/lib/diseq; mv genesis.json /root/
      runuser -u diseq -- ln -s /etc/diseq/backup.password genesis.json`)
    await assertAlarm(anna, /genesis.json: permission denied/)
    await anna.type('mv genesis.json /var/lib/diseq/')
  },

  async 'a job that is stopped during its upload leaves no lock'(story) {
    const anna = story.server('anna')
    await anna.type('head -c 8M /dev/urandom > /etc/diseq/large')
    await withRestic(anna, '[ $1 != backup ] || set -- --limit-upload 100 "$@"', async () => {
      await anna.type('systemctl start --no-block diseq-backup')
      // restic does not yet remove a lock that it has only just created.
      await anna.until(`find ${repository}/data -type f -newer /etc/diseq/large | grep .`)
      await anna.type(`systemctl stop diseq-backup; rm /etc/diseq/large; [ -z "$(ls ${repository}/locks)" ]`)
    })
  },

  async 'a copy and settings behind symlinks are stored and restored'(story) {
    const anna = story.server('anna')
    await anna.type(`mkdir /mnt/large; mv /var/backups/diseq /mnt/large/copy; ln -s /mnt/large/copy /var/backups/diseq
      echo DISEQ_MAX_PEERS=17 > /mnt/large/node.env; ln -sf /mnt/large/node.env /etc/diseq/diseq.env`)
    await assertRecovery(anna)
    await anna.type(
      `unshare -m bash -ec 'cp /etc/diseq/backup.password .; for path in /etc/diseq /var/lib/diseq /mnt/large; do mount -t tmpfs none $path; done
        ${restore.replace('/etc/diseq/', '')}; cat /etc/diseq/diseq.env'; rm -r /var/lib/trial`,
      'DISEQ_MAX_PEERS=17',
    )
  },

  async 'the installation compares the running node with its files'(story) {
    await story.server('anna').type('diseq service install', 'A restart is due: … maxPeers…')
  },

  async 'systemd reads each environment file as DISEQ does'(story) {
    const anna = story.server('anna')
    await anna.type(`printf '[Service]\\nType=oneshot\\nEnvironmentFile=/root/sample.env\\nStandardOutput=truncate:/root/value\\nExecStart=/usr/bin/printenv A\\n[Unit]\\nStartLimitIntervalSec=0\\n' \\
      > /etc/systemd/system/sample.service; systemctl daemon-reload`)
    for (const [file, value] of readableFiles) {
      writeFileSync(anna.pathOf('/root/sample.env'), file)
      assert.equal(await anna.type('systemctl start sample; cat value'), `${value}\n`, file)
    }
  },

  async 'the accounts and a passphrase move to the settings directory'(story) {
    const anna = story.server('anna')
    await anna.type(`systemctl stop diseq; mv /var/lib/diseq/accounts.yaml /etc/diseq/; echo hush > /etc/diseq/passphrase
export DISEQ_PASSPHRASE_FILE=/etc/diseq/passphrase
      echo DISEQ_ACCOUNTS_FILE=/etc/diseq/accounts.yaml >> /etc/diseq/diseq.env
      DISEQ_PASSPHRASE_FILE=/etc/diseq/passphrase diseq keys --encrypt`)
    await story.follow('anna', 'docs/run/service.md', 'Keep the accounts or a passphrase in /etc/diseq')
    await anna.type('systemctl stop diseq-changes.timer')
    await assertRecovery(anna)
  },

  async 'after a killed restore, neither the node nor the job runs until it is repeated'(story) {
    const anna = story.server('anna')
    const restoreHome = `diseq service restore --restic-repository ${repository} --restic-password-file /etc/diseq/backup.password`
    await story.whenSettled(async () => {
      await anna.type('systemctl stop diseq; systemctl start diseq-backup; rm -r /var/lib/diseq/*')
      const snapshots = await anna.type(`ls ${repository}/snapshots`)
      await withRestic(anna, '[ $1 != dump ] || { /usr/bin/restic "$@"; kill -KILL $PPID; exit; }', () =>
        anna.type(`! ${restoreHome}`),
      )
      await anna.type('systemctl start diseq || true; ! systemctl start diseq-backup')
      await anna.until('systemctl is-failed diseq && journalctl -u diseq -o cat', '…restore is unfinished…')
      await anna.type('! diseq service install', 'diseq: …restore is unfinished…')
      assert.equal(await anna.type(`ls ${repository}/snapshots`), snapshots)
      await anna.type(
        `${restoreHome}; diseq access confirm; diseq signing resume --now --yes; diseq service install`,
      )
    })
    await waitFor('the alarm ends', async () => (await statusOf(anna)).backup?.problem === null)
  },

  async "with --no-node, the timer backs up another user's home after a change"(story) {
    const anna = story.server('anna')
    await anna.type(`diseq service uninstall; chown -R 1234:1234 /var/lib/diseq; chgrp 1234 /etc/diseq/{,accounts.yaml,passphrase}
      systemd-run -p EnvironmentFile=/etc/diseq/diseq.env setpriv --reuid 1234 --regid 1234 --clear-groups diseq start --home /var/lib/diseq`)
    await anna.until('diseq status', 'voting key    signing')
    await backsUpAfter(anna, () => anna.type('diseq service install --no-node'))
    await anna.type(
      '[ ! -e /etc/systemd/system/diseq.service ]; stat -c %u /var/backups/diseq/keys/node.seed',
      '1234',
    )
    await backsUpAfter(anna, () => anna.type('diseq accounts remove prometheus'))
    await anna.type('! grep prometheus /var/backups/diseq/accounts.yaml')
  },
}

test('planted errors raise the alarm on a server upgraded from the last release', {
  skip,
  timeout: 3_600_000,
}, async (t) => {
  const story = new Story(await Site.open(t, ['anna', 'spare']))
  const release = join(tempDir(t), 'release')
  execFileSync('cp', ['-a', unpackRelease(lastRelease), release])
  const [oldTarball, tarball] = [await story.site.pack(release, 'old'), await story.site.pack(root, 'new')]
  mkdirSync(join(story.site.shared, 'backup.anna.example'))
  story.servers.set('anna', await story.site.boot('anna'))
  // The launch page names today's tarball.
  await story.server('anna').type(`cp ${oldTarball} ${basename(tarball)}`)
  await launchAlone(story.server('anna'), [1, 2, 3, 4, 5, 6, 8, 9])
  await story.tell(t, chapters, tarball)
})
