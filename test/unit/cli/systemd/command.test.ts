// `diseq service` on a root of its own, with programs that only note their arguments.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { addServiceCommand } from '../../../../src/cli/commands/service.ts'
import { TerminalCommand } from '../../../../src/cli/terminal-command.ts'
import { writeLastBackup } from '../../../../src/state/home/backup/last-backup.ts'
import { loadSettings } from '../../../../src/state/home/config.ts'
import { writeRunningSettings } from '../../../../src/state/home/running-settings.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../../src/state/home/testnet.ts'
import { layoutOf, type System } from '../../../../src/cli/systemd/index.ts'
import { chownCommand } from '../../../../src/cli/systemd/ownership.ts'
import { repositoryIdOf } from '../../../../src/cli/systemd/restic.ts'
import { distantDir, hashesIn } from '../../../support/backups.ts'
import { tempDir } from '../../../support/scope.ts'

function aServer(t: TestContext) {
  const root = realpathSync(tempDir(t))
  makeTestnet(join(root, 'net'), { ...defaultTestnetOptions, validators: 2 }, Date.now())
  for (const path of [root, join(root, 'net')]) chmodSync(path, 0o755)
  const home = join(root, 'net/node0')
  const uid = process.getuid?.() || 900
  const state = {
    commands: [] as string[],
    canStart: true,
    env: {},
    users: '',
    /** What systemd reports of the node's unit. */
    shown: 'Environment=DISEQ_LOG_FORMAT=json DISEQ_KEEP_GUARDS=on\n',
    dpkgEdits: '',
    systemdVersion: '247.3-7+deb11u7\n',
    starts: 0,
    isBackingUp: true,
    repository: withBackups[1],
    hasRepository: true,
    printed: [] as string[],
  }
  const system: System = {
    root,
    find: (program) => `/usr/bin/${program}`,
    async run(command) {
      const line = command.join(' ')
      state.commands.push(line)
      const answers: Record<string, string> = {
        'getent passwd diseq': `diseq:x:${uid}:${uid}`,
        'getent passwd prometheus': 'prometheus:x:901:901',
        'getent passwd': state.users,
        'systemctl show --property=Version --value': state.systemdVersion,
        'dpkg --verify prometheus': state.dpkgEdits,
      }
      const answer = /^systemctl show .*Environment.* diseq.service$/.test(line) ? state.shown : answers[line]
      if (answer !== undefined) return { code: 0, out: answer, err: '' }
      if (line === 'systemctl restart diseq-backup.service' && state.isBackingUp)
        writeLastBackup(home, {
          time: Date.now(),
          hasSucceeded: true,
          digest: 'abc',
          repositoryId: repositoryIdOf({ RESTIC_REPOSITORY: state.repository }),
        })
      if (line.startsWith('restic cat') && !state.hasRepository)
        return { code: 1, out: '', err: 'Fatal: no config file' }
      const processId = join(home, 'node.pid')
      if (line === 'systemctl restart diseq.service' && state.canStart) {
        const env = { DISEQ_LOG_FORMAT: 'json', DISEQ_KEEP_GUARDS: 'on', ...state.env }
        writeRunningSettings(home, loadSettings({ home, env }))
        writeFileSync(processId, '7\n')
        utimesSync(processId, 0, Date.now() / 1_000 + ++state.starts)
      }
      const out = line.includes('MainPID') && existsSync(processId) ? '7\n' : ''
      return { code: 0, out: command[0] === 'journalctl' ? 'diseq: a bad option\nFailed.\n' : out, err: '' }
    },
  }
  async function service(...args: string[]): Promise<string> {
    const lines: string[] = []
    state.printed = lines
    const print = (line: string) => void lines.push(line)
    const terminal = {
      env: {},
      print,
      note: print,
      progress: print,
      async *input() {},
      untilStopped: () => assert.fail(),
    }
    const program = new TerminalCommand('diseq', {})
      .exitOverride()
      .configureOutput({ writeErr: () => undefined })
    addServiceCommand(program, { terminal, exitCode: 0 }, system)
    await program.parseAsync(['service', ...args], { from: 'user' })
    return lines.join('\n')
  }
  return { root, home, state, service, layout: layoutOf(root) }
}

const withBackups = ['--restic-repository', 'sftp:backup.example:diseq']

test('a dry run prints the steps of the real one with their files, and changes nothing', async (t) => {
  const { root, home, state, service } = aServer(t)
  const before = hashesIn(root)
  const planned = await service('install', '--home', home, ...withBackups, '--dry-run')
  assert.deepEqual([hashesIn(root), readdirSync(root)], [before, ['net']])
  assert.deepEqual(
    state.commands.filter((line) => !/^(getent|systemctl show)/.test(line)),
    [],
  )
  assert.match(planned, /^ {4}ProtectSystem=strict$/m)
  const done = await service('install', '--home', home, ...withBackups)
  assert.equal(done.replace(/\nInstalled\..*/, ''), planned.replace(/\n {4}.*/g, ''))
})

test('an upgrade leaves a node running whose access settings the new release would refuse', async (t) => {
  const { home, state, service } = aServer(t)
  await service('install', '--home', home)
  utimesSync(join(home, 'node.pid'), 0, 0)
  chmodSync(join(home, 'keys/voting.seed'), 0o644)
  state.commands.length = 0
  await assert.rejects(service('install'), /chmod 600/)
  assert.equal(state.commands.includes('systemctl restart diseq.service'), false)
  chmodSync(join(home, 'keys/voting.seed'), 0o600)
  await service('install')
  assert.equal(state.commands.includes('systemctl restart diseq.service'), true)
})

test('the backups of a node in a container remember their home, and never move to another', async (t) => {
  const { root, home, service } = aServer(t)
  await service('install', '--home', home, '--no-node', ...withBackups)
  await assert.rejects(service('install', '--home', join(root, 'net/node1')), /already runs \S+node0/)
  assert.match(await service('install'), /diseq status --home \S+node0/)
})

test('a repeated installation writes nothing, and neither restarts the node nor backs up', async (t) => {
  const { home, service } = aServer(t)
  await service('install', '--home', home, ...withBackups)
  assert.doesNotMatch(await service('install'), /^write|restart|back up/m)
})

test('no refusal about backups or monitoring keeps the node down', async (t) => {
  const { root, home, state, service, layout } = aServer(t)
  const empty = join(root, 'empty')
  writeFileSync(empty, '\n')
  const isRefusedWithNode = async (reason: RegExp, ...flags: string[]) => {
    rmSync(join(home, 'node.pid'), { force: true })
    await assert.rejects(service('install', '--home', home, ...flags), reason)
    assert(existsSync(join(home, 'node.pid')), String(reason))
  }
  await isRefusedWithNode(/password file is empty/, ...withBackups, '--restic-password-file', empty)
  await isRefusedWithNode(/expected one token/, '--prometheus-token', empty)
  await isRefusedWithNode(/would back itself up/, '--restic-repository', join(layout.settings, 'repository'))
  state.shown = 'Environment=DISEQ_PEX=off\n'
  await isRefusedWithNode(/a drop-in of diseq.service sets DISEQ_PEX, /)
  writeFileSync(layout.backupVariables, 'export BACKUP_FORGET=off\n')
  await isRefusedWithNode(/backup.env, line 1/)
})

test('an edited or masked unit is refused, and an uninstallation keeps a copy of an edited one', async (t) => {
  const { home, service, layout } = aServer(t)
  await service('install', '--home', home)
  const unit = layout.unit('diseq.service')
  const text = readFileSync(unit, 'utf8')
  writeFileSync(unit, `# A comment\n${text}`)
  await service('install')
  writeFileSync(unit, text.replace('Environment=DISEQ_KEEP_GUARDS=on\n', ''))
  await assert.rejects(service('install'), /this unit was edited/)
  assert.match(await service('uninstall'), /will lack your own lines/)
  assert(existsSync(`${unit}.previous`))
  symlinkSync('/dev/null', unit)
  await assert.rejects(service('install', '--home', home), /run "systemctl unmask"/)
})

test("Prometheus gets files of DISEQ's own, and the operator's stay as they are", async (t) => {
  const { root, home, state, service, layout } = aServer(t)
  const [token, own, ours] = [
    join(root, 'token'),
    join(layout.prometheus, 'prometheus.yml'),
    join(layout.prometheus, 'diseq'),
  ]
  writeFileSync(token, `${'ab'.repeat(20)}\n`)
  mkdirSync(layout.prometheus, { recursive: true })
  writeFileSync(own, 'scrape_configs: []\n')
  const install = () => service('install', '--home', home, '--prometheus-token', token)
  state.dpkgEdits = '??5?????? c /etc/prometheus/prometheus.yml\n'
  await assert.rejects(install(), /has your own settings; add a job with the token/)
  assert.equal(existsSync(layout.generated('prometheus.service')), false)
  state.dpkgEdits = ''
  await install()
  assert.match(
    readFileSync(layout.generated('prometheus.service'), 'utf8'),
    /diseq\/prometheus.yml"? --web.listen-address=127.0.0.1:9090/,
  )
  assert.deepEqual(
    [readFileSync(own, 'utf8'), existsSync(layout.prometheusFlags)],
    ['scrape_configs: []\n', false],
  )
  for (const name of ['prometheus.yml', 'alerts.yml']) writeFileSync(join(ours, name), '# Mine\n')
  assert.match(await service('install'), /alerts.yml has your own changes/)
  assert.equal(readFileSync(join(ours, 'prometheus.yml'), 'utf8'), '# Mine\n')
})

test('an installation keeps its secrets private, remembers its home, and is undone without touching it', async (t) => {
  const { root, home, service, layout } = aServer(t)
  await service('install', '--home', home, ...withBackups)
  for (const path of [layout.password, layout.backupVariables])
    assert.equal(statSync(path).mode & 0o777, 0o600)
  const password = readFileSync(layout.password)
  assert.doesNotMatch(await service('install', ...withBackups), /^(write|generate)/m)
  await assert.rejects(service('install', '--home', join(root, 'net/node1')), /the service already runs/)
  const before = hashesIn(home)
  await service('uninstall')
  assert.deepEqual(
    [readdirSync(join(root, 'etc/systemd/system')), hashesIn(home), readFileSync(layout.password)],
    [[], before, password],
  )
})

test('a diseq.env that is lost, or whose disk is away, is not replaced by an empty one', async (t) => {
  const { root, home, service, layout } = aServer(t)
  const target = join(root, 'node.env')
  writeFileSync(target, '# On another disk\n')
  mkdirSync(layout.settings, { recursive: true })
  symlinkSync(target, layout.nodeVariables)
  await service('install', '--home', home)
  rmSync(target)
  await assert.rejects(
    service('install', '--home', home),
    /diseq.env: settings file not found; mount its disk/,
  )
  rmSync(layout.nodeVariables)
  await assert.rejects(service('install'), /diseq.env: settings file not found/)
})

test("an installation does not hide an operator's unit in another directory", async (t) => {
  const { root, home, service, state } = aServer(t)
  writeFileSync(join(root, 'diseq.service'), '[Service]\n')
  state.shown = `FragmentPath=${root}/diseq.service\n`
  await assert.rejects(service('install', '--home', home), /the installed unit would hide this one; move it/)
})

test('a failed installation still prints its notes', async (t) => {
  const { home, service, state } = aServer(t)
  state.isBackingUp = false
  await assert.rejects(service('install', '--home', home, ...withBackups))
  assert.match(state.printed.join('\n'), /Keep a copy of \S+backup.password/)
})

test("the home is that of a drop-in's --home, and an uninstallation names it", async (t) => {
  const { home, service, state } = aServer(t)
  state.shown = `Environment=DISEQ_HOME=/old\nExecStart={ argv[]=diseq start --home ${home} ; ignore_errors=no }\n`
  assert((await service('install')).includes(`diseq status --home`))
  assert((await service('uninstall')).includes(`pass --home ${home}.`))
})

test('a job that records no backup of this home fails the installation', async (t) => {
  const { home, service, state } = aServer(t)
  state.isBackingUp = false
  await assert.rejects(service('install', '--home', home, ...withBackups), /has recorded no backup of/)
})

test('a node is not started if a drop-in names another home', async (t) => {
  const { home, service, state } = aServer(t)
  state.shown = 'Environment=DISEQ_HOME=/not/mounted\n'
  await assert.rejects(service('install', '--home', home), /the service would run \/not\/mounted/)
  assert.doesNotMatch(state.commands.join(), /systemctl (enable|restart)/)
})

test('a repository that has had backups is never created again', async (t) => {
  const { home, state, service } = aServer(t)
  state.hasRepository = false
  const created = () => state.commands.filter((line) => line.startsWith('restic init')).length
  await service('install', '--home', home, ...withBackups)
  await assert.rejects(service('install', ...withBackups), /no config file; this repository has been in use/)
  rmSync(join(home, 'last-backup.json'))
  await assert.rejects(service('install', ...withBackups), /has been in use/)
  assert.equal(created(), 1)
  state.repository = 'sftp:other.example:diseq'
  assert.match(
    await service('install', '--restic-repository', state.repository),
    /Created a new, empty repository/,
  )
  assert.equal(created(), 2)
})

test("a repository is created on the node's own file system only if a flag accepts that", async (t) => {
  const { root, home, state, service, layout } = aServer(t)
  const install = (...flags: string[]) =>
    service('install', '--home', home, '--restic-repository', state.repository ?? '', ...flags)
  const created = () => state.commands.filter((line) => line.startsWith('restic init')).length
  mkdirSync(join(root, 'mnt/nas'), { recursive: true })
  state.repository = join(root, 'mnt/nas/diseq')
  state.hasRepository = false
  for (const flags of [[], ['--dry-run']])
    await assert.rejects(install(...flags), /same file system as .*mount its share.*--allow-same-disk/)
  assert.deepEqual(
    [created(), existsSync(layout.backupVariables), existsSync(layout.password)],
    [0, false, false],
  )
  await install('--allow-same-disk')
  assert.equal(created(), 1)

  state.repository = join(root, 'existing')
  state.hasRepository = true
  mkdirSync(state.repository)
  writeFileSync(join(state.repository, 'config'), '')
  assert.match(await install(), /^Installed/m)
})

test('a new repository may be on any file system but those of the home, its database and the settings', async (t) => {
  const { root, home, state, service } = aServer(t)
  const disk = distantDir(t)
  if (statSync(disk).dev === statSync(root).dev) return t.skip('the machine has only one file system')
  const install = (path: string, at = home) => {
    state.repository = path
    return service('install', '--home', at, '--restic-repository', path, '--dry-run')
  }
  assert.match(await install(join(disk, 'repository')), /open or create the repository/)
  mkdirSync(join(disk, 'data/database'), { recursive: true })
  symlinkSync(join(disk, 'data/database'), join(home, 'database'))
  await assert.rejects(install(join(disk, 'repository')), /same file system as \S+data\/database/)

  // The mount point of a share is usually on the system's disk, even if the home is not.
  chmodSync(disk, 0o755)
  const { nodes } = makeTestnet(join(disk, 'net'), { ...defaultTestnetOptions, validators: 1 }, Date.now())
  chmodSync(join(disk, 'net'), 0o755)
  await assert.rejects(install(join(root, 'mnt/nas'), nodes[0]?.home), /same file system as \S+etc\/diseq/)
})

test('diseq.env is checked whatever unit exists', async (t) => {
  const { home, service, layout } = aServer(t)
  const dropIns = `${layout.unit('diseq.service')}.d`
  for (const path of [dropIns, layout.settings]) mkdirSync(path, { recursive: true })
  writeFileSync(join(dropIns, 'override.conf'), '[Service]\nMemoryMax=4G\n')
  writeFileSync(layout.nodeVariables, 'export DISEQ_CLOSED=on\n')
  await assert.rejects(service('install', '--home', home), /diseq.env, line 1: systemd ignores/)
  writeFileSync(layout.unit('diseq.service'), '[Service]\nUser=diseq\nExecStart=/usr/bin/env diseq start\n')
  await assert.rejects(service('install', '--home', home), /diseq.env, line 1: systemd ignores/)
})

test("it finds a database behind a symlink, and the node's own error if it does not start", async (t) => {
  const { root, home, state, service, layout } = aServer(t)
  symlinkSync(join(root, 'large/database'), join(home, 'database'))
  await assert.rejects(service('install', '--home', home), /mount its disk/)
  mkdirSync(join(root, 'large/database'), { recursive: true })
  state.canStart = false
  await assert.rejects(service('install', '--home', home), /the node did not start: a bad option/)
  assert.match(
    readFileSync(layout.generated('diseq.service'), 'utf8'),
    /^(ReadWrite|Bind)Paths=.*\/large"?$/m,
  )
})

const skip = process.geteuid?.() !== 0 && 'needs root'

/** A server whose home belongs to the node's user already. */
function aGivenHome(t: TestContext) {
  const server = aServer(t)
  const { root, home, service } = server
  execFileSync('chown', ['-R', '900:900', home])
  const link = (path: string, target: string, uid: number) => {
    rmSync(path, { recursive: true, force: true })
    symlinkSync(target, path)
    lchownSync(path, uid, uid)
  }
  const plan = () => service('install', '--home', home, '--dry-run')
  /** The paths outside the home that change their owner. */
  const given = async () =>
    (await plan()).match(/^run find (.*?) ?\S+ -depth /m)?.[1]?.replaceAll(`${root}/`, '')
  return { ...server, link, plan, given }
}

test('it gives a store that root has chosen, and its directory if that holds nothing else', {
  skip,
}, async (t) => {
  const { root, home, link, given } = aGivenHome(t)
  const [large, database] = [join(root, 'large'), join(root, 'large/database')]
  mkdirSync(database, { recursive: true })
  link(join(home, 'database'), database, 0)
  assert.equal(await given(), 'large')
  for (const name of ['other', 'database.damaged']) writeFileSync(join(large, name), '')
  assert.equal(await given(), 'large/database')

  // The user may have made that sibling, and can exchange whatever is its own.
  chmodSync(large, 0o1777)
  lchownSync(database, 900, 900)
  assert.equal(await given(), '')
  lchownSync(database, 0, 0)
  link(join(home, 'database'), database, 0)
  assert.equal(await given(), 'large/database')
})

test("it refuses a store of root's that the user may have chosen", { skip }, async (t) => {
  const { root, home, link, plan, given } = aGivenHome(t)
  const [own, large, other] = [join(home, 'database'), join(root, 'large'), join(root, 'other')]
  for (const path of [join(other, 'database'), join(other, '.ssh'), large])
    mkdirSync(path, { recursive: true })
  const isRefused = () => assert.rejects(plan(), /does not belong to the user diseq; .* run "chown /)
  link(own, join(other, 'database'), 900)
  await isRefused()
  link(own, join(other, 'ssh'), 900)
  await assert.rejects(plan(), /mount its disk/)
  // The user can rename a symlink that root has made for another purpose.
  link(own, join(other, '.ssh'), 0)
  await isRefused()
  link(own, join(large, 'database'), 0)
  for (const name of ['database', '.']) {
    link(join(large, name), join(other, name), 900)
    await isRefused()
  }

  lchownSync(other, 900, 900)
  lchownSync(join(other, 'database'), 900, 900)
  assert.equal(await given(), '')
  link(join(home, 'signing-record'), join(root, 'net/missing'), 900)
  await isRefused()
})

test('it shares only an accounts file that root has chosen', {
  skip,
}, async (t) => {
  const { root, home, plan, layout } = aGivenHome(t)
  const [config, accountsFile] = [join(home, 'config.yaml'), join(root, 'accounts.yaml')]
  writeFileSync(accountsFile, 'accounts: {}\n', { mode: 0o600 })
  rmSync(config)
  writeFileSync(config, `accountsFile: ${accountsFile}\n`, { mode: 0o644 })
  await assert.rejects(plan(), /cannot read this accounts file; .* set DISEQ_ACCOUNTS_FILE/)
  chmodSync(accountsFile, 0o600)
  mkdirSync(layout.settings, { recursive: true })
  writeFileSync(layout.nodeVariables, `DISEQ_ACCOUNTS_FILE=${accountsFile}\n`)
  assert.match(await plan(), /chmod 640 \S+accounts.yaml/)

  rmSync(layout.nodeVariables)
  for (const [name, isShared] of [
    ['accounts.yaml', true],
    ['other.env', false],
  ] as const) {
    const path = join(layout.settings, name)
    renameSync(accountsFile, path)
    writeFileSync(config, `accountsFile: ${path}\n`)
    assert.match(await plan().catch(String), isShared ? /chmod 640/ : /cannot read/)
    renameSync(path, accountsFile)
  }
})

test('it closes the other settings before it opens their directory to the node', { skip }, async (t) => {
  const { home, layout, service } = aGivenHome(t)
  const accountsFile = join(layout.settings, 'accounts.yaml')
  mkdirSync(layout.settings, { recursive: true })
  chmodSync(layout.settings, 0o700)
  writeFileSync(accountsFile, 'accounts: {}\n')
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${accountsFile}\n`)
  for (const flags of [[], ['--no-node', ...withBackups]])
    assert.match(
      await service('install', '--home', home, '--dry-run', ...flags),
      /chmod go= .*chmod 640 \S+accounts.yaml.*chmod 750 \S+diseq/s,
    )
})

test("its chown ignores a file that a running node deletes, and leaves a download of root's", {
  skip,
}, (t) => {
  const home = tempDir(t)
  mkdirSync(join(home, 'database.download'))
  for (const name of ['1.ldb', '2.ldb', 'database.download/password']) writeFileSync(join(home, name), '')
  const command = chownCommand([home], 'nobody:')
  // Deletes each file after `find` has listed it.
  command.splice(3, 0, '(', '-name', '*.ldb', '-exec', 'rm', '{}', ';', ',', '-true', ')', ',')
  execFileSync('env', ['PATH=/usr/bin:/bin', ...command])
  const isRoots = (name: string) => statSync(join(home, name)).uid === 0
  assert.deepEqual(['.', 'database.download', 'database.download/password'].map(isRoots), [false, true, true])
})

test('it refuses a home that its user cannot reach', { skip }, async (t) => {
  const { root, home, service } = aServer(t)
  chmodSync(root, 0o700)
  await assert.rejects(service('install', '--home', home), /cannot enter .* run "mv -T /)
})

test("backups are refused if the home's owner cannot reach the home or the accounts", { skip }, async (t) => {
  const { root, home, service, layout } = aGivenHome(t)
  const accountsFile = join(root, 'private/node/accounts.yaml')
  for (const path of [join(accountsFile, '..'), layout.settings]) mkdirSync(path, { recursive: true })
  chmodSync(join(root, 'private'), 0o700)
  writeFileSync(accountsFile, 'accounts: {}\n')
  writeFileSync(layout.nodeVariables, `DISEQ_ACCOUNTS_FILE=${accountsFile}\n`)
  const install = () => service('install', '--home', home, '--no-node', ...withBackups)
  await assert.rejects(install(), /cannot enter \S+private; move this file to /)
  chmodSync(root, 0o700)
  await assert.rejects(install(), /cannot enter .* run "mv -T /)
})

test('a systemd that would ignore the credential with the settings is refused', async (t) => {
  const { home, service, state } = aServer(t)
  state.systemdVersion = '245.4-4ubuntu3.24\n'
  await assert.rejects(service('install', '--home', home), /needs systemd 247, but this server has 245/)
  await service('install', '--home', home, '--no-node')
})

test('it shares no other file as the accounts file, and tightens only keys of the node', {
  skip,
}, async (t) => {
  const { home, service, layout } = aServer(t)
  assert.match(
    await service('install', '--home', home, ...withBackups),
    /keys -user diseq .* runuser -u diseq -- chmod/,
  )
  for (const path of [layout.password, layout.backupVariables]) {
    writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
    await assert.rejects(service('install'), /cannot read this accounts file/)
  }
})

test('it refuses a home that holds other things, or that is where a person logs in', async (t) => {
  const { root, home, state, service } = aServer(t)
  for (const name of ['config.yaml.bak', '.peers.json.7.1.new', 'lost+found'])
    writeFileSync(join(home, name), '')
  await service('install', '--home', home, '--dry-run')
  mkdirSync(join(home, '.ssh'))
  await assert.rejects(service('install', '--home', home), /holds .ssh, which the user diseq would get/)
  rmSync(join(home, '.ssh'), { recursive: true })
  state.users = `diseq:x:900:900::${home}:\nanna:x:1000:1000::${home}/:/bin/sh\n`
  await assert.rejects(service('install', '--home', home), /the home directory of anna/)
  assert.deepEqual(readdirSync(root), ['net'])
  assert.doesNotMatch(state.commands.join(), /chown/)
})

test("it compares the running node's settings with its files", async (t) => {
  const { home, state, service, layout } = aServer(t)
  await service('install', '--home', home)
  writeFileSync(layout.nodeVariables, 'DISEQ_CLOSED=on\n')
  assert.match(await service('install'), /A restart is due: .*closed/)
  rmSync(join(home, 'node.pid'))
  state.env = { DISEQ_CLOSED: 'on' }
  assert.doesNotMatch(await service('install'), /restart is due|not compared/)
  writeFileSync(join(home, 'config.yaml'), 'maxPeers: 17\n')
  assert.match(await service('install'), /A restart is due: .*maxPeers/)
})

test('a node that has turned on requireAccounts by itself needs no restart', async (t) => {
  const { home, service } = aServer(t)
  await service('install', '--home', home)
  writeFileSync(join(home, 'guards.yaml'), 'requireAccounts: on\n')
  assert.match(await service('install'), /A restart is due: .*requireAccounts/)
  writeFileSync(join(home, 'accounts.yaml'), 'accounts: {}\n')
  assert.doesNotMatch(await service('install'), /restart is due/)
})

test('it stores a password byte for byte', async (t) => {
  const { root, home, service, layout } = aServer(t)
  const [file, bytes] = [join(root, 'password'), Buffer.from('\ufeffgrün\r\n', 'utf16le')]
  writeFileSync(file, bytes)
  const install = () => service('install', '--home', home, ...withBackups, '--restic-password-file', file)
  await install()
  assert.deepEqual(readFileSync(layout.password), bytes)
  assert.doesNotMatch(await install(), /keep a copy of/)
})

test('wrong input is refused before anything changes', async (t) => {
  const { root, home, service } = aServer(t)
  const cases = [
    [['--restic-repository', 'root@backup.example:diseq'], /an address such as sftp:/],
    [['--restic-repository', 'backup.example/diseq'], /For another machine/],
    [['--restic-repository', '//nas/share'], /For another machine/],
  ] as const
  for (const [flags, reason] of cases)
    await assert.rejects(service('install', '--home', home, ...flags), reason)
  await assert.rejects(service('install'), /var\/lib\/diseq: not a node's home; run "diseq init"/)
  assert.deepEqual(readdirSync(root), ['net'])
})
