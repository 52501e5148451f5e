// A server that the last release has installed is upgraded under a real systemd. Errors are then planted in its backups and
// settings, and each must raise the alarm or be refused.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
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
  launchAlone,
  Story,
  statusOf,
  withRestic,
} from '../support/systemd/story.ts'
import { waitFor } from '../support/wait.ts'

const skip = lacksServers() || (isCommitMissing(lastRelease) && 'the history lacks the last release')
const repository = '/srv/shared/backup.anna.example/diseq'
const restic = `restic -r ${repository} -p /etc/diseq/backup.password --no-cache`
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
    await anna.type(`cp ${tarball} .`)
    await backsUpAfter(anna, () => story.follow('anna', 'docs/run/upgrade.md', ''))
    assert.doesNotMatch(
      await anna.type('diseq service install'),
      /^write|restart is due|not compared|Warning/m,
    )
    assert.equal(await anna.type('systemd-analyze verify --man=no /etc/systemd/system/diseq*.service'), '')
    await anna.type(`${restore} --snapshot ${id}; diseq check --home /var/lib/trial
      cmp /var/lib/{trial,diseq}/keys/voting.seed; rm -r /var/lib/trial`)
    // From here on, only the test starts the job.
    await anna.type('systemctl stop diseq-backup.path')
  },

  async 'every change starts the job, although some watched files are absent'(story) {
    const anna = story.server('anna')
    const counter = '/etc/systemd/system/diseq-backup.service.d/counter.conf'
    await anna.type(`test ! -e /var/lib/diseq/denials.json
      printf '[Service]\\nExecStart=\\nExecStart=/bin/touch /srv/started\\n' > ${counter}
      systemctl daemon-reload; systemctl start diseq-backup.path`)
    for (let round = 0; round < 5; round++)
      for (const change of ['add drill --read-only', 'remove drill']) {
        await anna.type(`rm -f /srv/started; diseq accounts ${change}`)
        await anna.until('test -e /srv/started && ! systemctl list-jobs | grep diseq-backup')
      }
    await anna.type(`systemctl stop diseq-backup.path; rm ${counter}; systemctl daemon-reload
      ! systemctl is-active diseq-backup-accounts.path`)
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
    await assertAlarm(anna, /RESTIC_REPOSITORY is not set/)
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
      `unshare -m bash -ec 'cp /etc/diseq/backup.password .; for path in /etc/diseq /etc/systemd/system /mnt/large; do mount -t tmpfs none $path; done
        ${restore.replace('/etc/diseq/', '')}; cat /etc/diseq/diseq.env'; rm -r /var/lib/trial`,
      'DISEQ_MAX_PEERS=17',
    )
  },

  async 'the installation compares the running node with its files, and refuses what systemd would drop'(
    story,
  ) {
    const anna = story.server('anna')
    await anna.type('diseq service install', 'A restart is due: … maxPeers…')
    await anna.type('systemctl stop diseq-backup.path; echo export DISEQ_PEX=off >> /etc/diseq/diseq.env')
    await anna.type('! diseq service install', 'diseq: /etc/diseq/diseq.env, line 2: systemd ignores…')
    await anna.type(`sed -i /export/d /mnt/large/node.env; systemctl stop diseq
      echo Environment=DISEQ_POOL_MAX_BYTES=100000000 > /etc/systemd/system/diseq.service.d/pool.conf`)
    await anna.type('! diseq service install', 'diseq: …/pool.conf, line 1: systemd ignores…')
    for (const line of [
      'Environment=A=a, b',
      'Environment="A=a',
      'A=a',
      'EnvironmentFile="/a"',
      'ExecStartPost=/bin/date +%F',
    ]) {
      const dropIn = '/etc/systemd/system/diseq.service.d/a.conf'
      await anna.type(`printf '[Service]\\n%s\\n' '${line}' > ${dropIn}`)
      await anna.type(`! diseq service install; rm ${dropIn}`, 'diseq: …/a.conf, line 2: systemd ignores…')
    }
    // The installation does not interpret UnsetEnvironment=, so only the running node can show the difference.
    await anna.type(
      `sed -i '1i [Service]\\nUnsetEnvironment=DISEQ_POOL_MAX_BYTES' /etc/systemd/system/diseq.service.d/pool.conf`,
    )
    await anna.type('! diseq service install', 'diseq: the node runs with other settings …poolMaxBytes…')
    await anna.type('rm /etc/systemd/system/diseq.service.d/pool.conf; systemctl daemon-reload')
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
}

test('planted errors raise the alarm on a server upgraded from the last release', {
  skip,
  timeout: 3_600_000,
}, async (t) => {
  const story = new Story(await Site.open(t, ['anna']))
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
