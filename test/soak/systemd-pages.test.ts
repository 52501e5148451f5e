// One validator follows the operators' pages that touch its service, with the packed tarball and a real systemd: it is
// launched, checked, migrated, and gets a signer and a standby.
import assert from 'node:assert/strict'
import { copyFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { root, stepsOf } from '../support/manual/steps.ts'
import { lacksServers, Site, type SystemdServer } from '../support/systemd/servers.ts'

const names = ['anna', 'new-machine', 'spare']
/** Stands in for the login: the other server's root is a folder of /srv/shared, which the test then copies to it. */
const scp = `#!/bin/sh
to="/srv/shared/\${3%%:*}\${3#*:}"
mkdir -p "$to" && exec cp -RLp --no-preserve=ownership "$2" "$to"
`

test('a validator is checked and migrated, and its standby takes over', {
  skip: lacksServers(),
  timeout: 1_800_000,
}, async (t) => {
  const site = await Site.open(t, names)
  const tarball = await site.pack(root, 'new')
  const servers = new Map(
    await Promise.all(names.map(async (name) => [name, await site.boot(name)] as const)),
  )
  const server = (name: string) => servers.get(name) ?? assert.fail(`${name} has no server`)
  const [old, moved, spare] = [server('anna'), server('new-machine'), server('spare')]
  for (const each of servers.values()) await each.type(`cp ${tarball} .`)
  writeFileSync(old.pathOf('/usr/local/bin/scp'), scp, { mode: 0o755 })

  const field = (file: string, name: string) => `'"$(node -p "require('./${file}').${name}")"'`
  const signerLog = 'journalctl -u diseq-signer -o cat'
  /** The page's example values are replaced by commands that look up the real ones. */
  const withValues = async (text: string) => {
    const signer = text.includes('tls://') ? /tls:\/\/[\w.:/]+/.exec(await moved.type(signerLog))?.[0] : ''
    return text
      .replace(/^apt-get .*/m, '')
      .replace(/.*--publish$/m, 'printf "yes\\nyes\\n" | $&')
      .replace(/ (ben|cleo|dan)\.json/g, '')
      .replace(/tls:\/\/[\w.:/]+/, signer ?? '')
      .replace('12D3KooWAnna…', `'${field('anna.json', 'peerId')}'`)
      .replace(/(?<=--node )\w{64}/, field('spare.json', 'nodeKey'))
      .replace('192.0.2.1', site.hosts.addressOf('new-machine'))
  }
  /** Hands over the files that the commands made for other servers. */
  const deliver = async (from: SystemdServer, text: string) => {
    if (text.startsWith('scp ')) await moved.type('cp -a /srv/shared/new-machine/{etc,var} /')
    for (const [, file] of text.matchAll(/> (\w+\.json)$/gm))
      for (const other of servers.values())
        if (other !== from) copyFileSync(from.pathOf(`/root/${file}`), other.pathOf(`/root/${file}`))
  }
  const follow = async (page: string, heading: string, as: Record<string, string> = {}) => {
    let taken = 0
    for (const step of stepsOf(`docs/run/${page}.md`, heading)) {
      const [who = ''] = step.who
      const at = servers.get(as[who] ?? who)
      if (at === undefined || step.kind !== 'commands') continue
      const text = await withValues(step.text)
      if (text.includes('diseq-signer')) await at.type(text).then(() => at.until(signerLog, ...step.output))
      else await (text.startsWith('diseq status') ? at.until : at.type).call(at, text, ...step.output)
      await deliver(at, text)
      taken += 1
    }
    assert(taken > 0, `${page} has no commands for these servers below "${heading}"`)
  }

  await follow('join', 'Launch an open network')
  await old.until('diseq send --wait --repeats-are-retries launched')
  await follow('repair', 'A damaged database', { dan: 'anna' })
  await old.until('diseq send --wait --repeats-are-retries rebuilt')
  await follow('pruning', 'Enabling eras')
  await follow('pruning', 'Pruning')
  await old.until('diseq send --wait --repeats-are-retries pruning')

  await follow('migration', '')
  await old.type('[ ! -e /var/lib/moved/diseq ]; ! systemctl start diseq')
  await moved.until('diseq send --wait --repeats-are-retries migrated')

  await follow('signer', 'On the same machine', { anna: 'new-machine' })
  await moved.until('diseq send --wait --repeats-are-retries signer')
  await follow('signer', 'A standby on another machine', { anna: 'new-machine' })
  await moved.type('systemctl stop diseq')
  await spare.until('diseq send --wait --repeats-are-retries standby')
  await spare.type(
    // The chain also has change requests, which are not text.
    'diseq follow --from 1 --to latest --raw || [ $? = 1 ]',
    'launched',
    'rebuilt',
    'pruning',
    'migrated',
    'signer',
    'standby',
  )
  await moved.type('stat -c %U /proc/$(systemctl show --property=MainPID --value diseq-signer)', 'diseq')
})
