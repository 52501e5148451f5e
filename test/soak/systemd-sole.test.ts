// A sole validator under a real systemd and under load: its timer, its wait for the clock, backups that go wrong, and a
// dedicated signer through the rotation of docs/run/signer.md.
import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../support/manual/steps.ts'
import { lacksServers, Site, type SystemdServer } from '../support/systemd/servers.ts'
import {
  backsUpAfter,
  backupProblem,
  type Chapters,
  compareFiles,
  launchAlone,
  Story,
  statusOf,
  withRestic,
} from '../support/systemd/story.ts'
import { waitFor } from '../support/wait.ts'

const home = '/var/lib/diseq'
const restic = 'restic -r sftp:backup.anna.example:diseq -p /etc/diseq/backup.password'

const propertyOf = async (server: SystemdServer, unit: string, name: string) =>
  (await server.type(`systemctl show --property=${name} --value ${unit}`)).trim()

/** Moves the voting key of a stopped node to a new machine, starts a signer there, and the node with it. */
async function dedicate(
  story: Story,
  node: SystemdServer,
  name: string,
  tarball: string,
): Promise<SystemdServer> {
  const signer = await story.site.boot(name)
  const { nodeKey } = JSON.parse(await node.type('diseq keys 2>/dev/null'))
  const parcel = `/srv/shared/${name}.tar`
  await node.type(`cd ${home}; tar -cf ${parcel} genesis.json keys/voting.seed signing-record
    rm keys/voting.seed signing-record`)
  await signer.type(`npm install -g ${tarball}
export DISEQ_HOME=${home}
    useradd --system diseq
    mkdir -p ${home} /etc/diseq; tar -xf ${parcel} -C ${home}; rm ${parcel}; chown -R diseq: ${home}
    echo 'SIGNER_FLAGS="--attest --listen ${story.site.hosts.addressOf(name)}:7070 --node ${nodeKey}"' > /etc/diseq/signer.env
    cp "$(npm root -g)/diseq/config/systemd/diseq-signer.service" /etc/systemd/system/
    systemctl enable --now diseq-signer`)
  const address = await waitFor('the signer listens', () =>
    signer.type(`journalctl -u diseq-signer -o cat | grep -om 1 'tls://[0-9a-f.:/]*'`),
  )
  await node.type(`echo 'signer: ${address.trim()}' >> ${home}/config.yaml; systemctl start diseq`)
  return signer
}

const chapters: Chapters = {
  async 'the timer makes up for a backup that was missed while the server was off'(story) {
    const anna = story.server('anna')
    await backsUpAfter(anna, () =>
      anna.type(`systemctl stop diseq-backup.timer
        mkdir /etc/systemd/system/diseq-backup.timer.d
        printf '[Timer]\\nRandomizedDelaySec=0\\n' > /etc/systemd/system/diseq-backup.timer.d/now.conf
        touch -d '2 days ago' /var/lib/systemd/timers/stamp-diseq-backup.timer
        systemctl daemon-reload; systemctl start diseq-backup.timer`),
    )
    // `date` would read an empty value as today.
    const due = await waitFor('the timer is set again', () =>
      propertyOf(anna, 'diseq-backup.timer', 'NextElapseUSecRealtime'),
    )
    const next = await anna.type(`date +%s%3N -d '${due}'`)
    assert(Math.abs(Number(next) - Date.now()) <= 25 * 3_600_000, next)
  },

  async 'at boot, the node starts only once the clock is synchronized'(story) {
    const anna = story.server('anna')
    // The unit skips containers, such as this server. It only reads the kernel's clock.
    await anna.type(`mkdir /etc/systemd/system/diseq-clock.service.d
      printf '[Unit]\\nConditionVirtualization=\\n' > /etc/systemd/system/diseq-clock.service.d/here.conf
      systemctl daemon-reload; systemctl stop diseq diseq-clock
      systemctl start --no-block multi-user.target`)
    await anna.until("journalctl -u diseq-clock -o cat | grep 'adjtime state'")
    // Unless this machine's own clock is synchronized, the wait goes on until systemd-timesyncd creates this file.
    await anna.type('mkdir -p /run/systemd/timesync; touch /run/systemd/timesync/synchronized')
    await anna.until('systemctl is-active diseq')
    const [waited, started] = await Promise.all([
      propertyOf(anna, 'diseq-clock', 'ExecMainExitTimestampMonotonic'),
      propertyOf(anna, 'diseq', 'ExecMainStartTimestampMonotonic'),
    ])
    assert(Number(waited) > 0 && Number(started) >= Number(waited), `${waited}, ${started}`)
    assert.equal(await propertyOf(anna, 'diseq-clock', 'ExecMainStatus'), '0')
  },

  async 'a killed backup raises the alarm at once'(story) {
    const anna = story.server('anna')
    await withRestic(anna, 'touch /run/hangs; sleep 600', async () => {
      await anna.type('systemctl start --no-block diseq-backup')
      await anna.until('[ -e /run/hangs ]')
      assert.equal((await statusOf(anna)).backup?.problem, null)
      await anna.type('systemctl kill --signal KILL diseq-backup')
      assert.match(await backupProblem(anna), /was killed/)
    })
  },

  async 'a repository that removes nothing raises the alarm, until the operator says so'(story) {
    const anna = story.server('anna')
    await withRestic(anna, '[ $1 != forget ] || exit 1', async () => {
      await anna.type('! systemctl restart diseq-backup')
      await waitFor('the alarm names the remedy', async () => /BACKUP_FORGET/.test(await backupProblem(anna)))
      await backsUpAfter(anna, () =>
        anna.type('echo BACKUP_FORGET=off >> /etc/diseq/backup.env').then(() => compareFiles(anna)),
      )
      await waitFor('the alarm ends', async () => (await statusOf(anna)).backup?.problem === null)
    })
  },

  async 'a snapshot that a slow clock has misdated is kept, and is the one to restore'(story) {
    const anna = story.server('anna')
    // Enough days and weeks to use up the retention.
    await anna.type(`for day in 01 05 09 13 17 21 25; do
      ${restic} backup -q --time "2020-01-$day 12:00:00" --tag "diseq,node=$(sed -n s/BACKUP_ID=//p /etc/diseq/backup.env)" /etc/diseq; done`)
    const misdate = '[ $1 != backup ] || { shift; set -- backup --time "2001-01-01 12:00:00" "$@"; }'
    await withRestic(anna, misdate, () =>
      backsUpAfter(anna, () =>
        anna.type('sed -i /BACKUP_FORGET/d /etc/diseq/backup.env').then(() => compareFiles(anna)),
      ),
    )
    const output = await anna.type(
      `diseq service restore --home /var/lib/trial --restic-repository sftp:backup.anna.example:diseq \\
        --restic-password-file /etc/diseq/backup.password; rm -r /var/lib/trial`,
    )
    assert.match(output, /^Downloading snapshot .* 2001-01-01/m)
  },

  async 'a validator with a dedicated signer rotates its keys'(story, tarball) {
    const [old, next] = [story.server('anna'), await story.site.boot('next')]
    await old.type('systemctl stop diseq')
    const signer = await dedicate(story, old, 'signer1', tarball)
    await story.assertWell()
    await waitFor('the backups go on', async () => (await statusOf(old)).backup?.problem === null)
    const send = (file: string, from: SystemdServer, to: SystemdServer) =>
      copyFileSync(from.pathOf(`/root/${file}`), to.pathOf(`/root/${file}`))

    // 1. A follower in a new home.
    await next.type(`cp ${tarball} .`)
    await launchAlone(next, [1])
    send('genesis.json', old, next)
    const { peerId } = await statusOf(old)
    await next.type(`diseq init --genesis genesis.json --attest on --bootstrap /dns4/anna.example/tcp/9080/p2p/${peerId}
      diseq keys --name anna > new.json`)
    send('new.json', next, old)
    await old.type(`diseq access allow ${JSON.parse(await next.type('cat new.json')).peerId} --of anna`)
    await launchAlone(next, [5, 6])

    // 2. The change request. The signer's machine reaches the node's API through a proxy.
    await old.type(`diseq accounts add signer --of self --read all --namespace diseq-requests > signer.token
      systemd-run --socket-property=ListenStream=8081 /lib/systemd/systemd-socket-proxyd 127.0.0.1:8080`)
    for (const file of ['new.json', 'signer.token']) send(file, old, signer)
    const flags = `--node http://${story.site.hosts.addressOf('anna')}:8081 --token-file signer.token`
    const id = await signer.type(
      `diseq validators propose --add new.json --remove anna --publish --yes ${flags} 2> log || cat log`,
    )
    await next.type(`diseq validators submit ${/^\w{64}$/m.exec(id)?.[0] ?? assert.fail(id)}`)

    // 3. The old node and its signer stop.
    await next.until('diseq status', 'voting key    signing')
    // In a closed network, an outgoing validator no longer serves its clients.
    story.servers.set('anna', next)
    await story.whenSettled(async () => {
      await old.until('diseq status || true', '…can be shut down…')
    })
    await Promise.all([old.destroy(), signer.destroy(), next.type('systemctl stop diseq')])

    // 4 and 5. The new signer, and the backups of both homes.
    const dedicated = await dedicate(story, next, 'signer2', tarball)
    await next.until('diseq status', 'voting key    signing')
    await backsUpAfter(next, () =>
      next.type('diseq service install --restic-repository sftp:backup.anna.example:next'),
    )
    await dedicated.type(
      'diseq backup backup; diseq restore backup --home trial; cmp {trial,$DISEQ_HOME}/keys/voting.seed',
    )
  },
}

test('a sole validator runs under systemd', { skip: lacksServers(), timeout: 3_600_000 }, async (t) => {
  const story = new Story(await Site.open(t, ['anna', 'next', 'signer1', 'signer2']))
  const tarball = await story.site.pack(root, 'new')
  mkdirSync(join(story.site.shared, 'backup.anna.example'))
  story.servers.set('anna', await story.site.boot('anna'))
  await story.server('anna').type(`cp ${tarball} .`)
  await launchAlone(story.server('anna'), [1, 2, 3, 4, 5, 6, 8, 9])
  await story.tell(t, chapters, tarball)
})
