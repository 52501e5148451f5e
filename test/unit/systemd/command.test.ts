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
import { addServiceCommand } from '../../../src/cli/commands/service.ts'
import { TerminalCommand } from '../../../src/cli/terminal-command.ts'
import { writeLastBackup } from '../../../src/home/backup/last-backup.ts'
import { loadSettings } from '../../../src/home/config.ts'
import { writeRunningSettings } from '../../../src/home/running-settings.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/home/testnet.ts'
import { layoutOf, type System } from '../../../src/systemd/index.ts'
import { isHidden } from '../../../src/systemd/plan-node.ts'
import { repositoryIdOf } from '../../../src/systemd/restic.ts'
import { hashesIn } from '../../support/backups.ts'
import { tempDir } from '../../support/scope.ts'

function aServer(t: TestContext) {
  const root = realpathSync(tempDir(t))
  makeTestnet(join(root, 'net'), { ...defaultTestnetOptions, validators: 2 }, Date.now())
  const home = join(root, 'net/node0')
  const state = {
    commands: [] as string[],
    canStart: true,
    env: {},
    users: '',
    fragment: '',
    dropIns: '',
    complaints: '',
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
      if (line === 'getent passwd diseq') return { code: 0, out: 'diseq:x:900:900', err: '' }
      if (command[0] === 'systemd-analyze') return { code: 0, out: '', err: state.complaints }
      if (line === 'getent passwd') return { code: 0, out: state.users, err: '' }
      if (line.endsWith('DropInPaths --value diseq.service')) return { code: 0, out: state.dropIns, err: '' }
      if (line.endsWith('FragmentPath --value diseq.service'))
        return { code: 0, out: state.fragment, err: '' }
      if (line === 'systemctl restart diseq-backup.service' && state.isBackingUp)
        writeLastBackup(home, {
          time: Date.now(),
          hasSucceeded: true,
          repositoryId: repositoryIdOf({ RESTIC_REPOSITORY: state.repository }),
        })
      if (line.startsWith('restic cat') && !state.hasRepository)
        return { code: 1, out: '', err: 'Fatal: no config file' }
      const processId = join(home, 'node.pid')
      if (line === 'systemctl restart diseq.service' && state.canStart) {
        const env = { DISEQ_LOG_FORMAT: 'json', DISEQ_KEEP_GUARDS: 'on', ...state.env }
        writeRunningSettings(home, loadSettings({ home, env }))
        writeFileSync(processId, '7\n')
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
    state.commands.filter(
      (line) => !/^(getent|systemctl (show|cat)|systemd-analyze verify|dpkg-query)/.test(line),
    ),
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

test('backups that were set up by hand never move to another home either', async (t) => {
  const { root, home, service, layout } = aServer(t)
  mkdirSync(join(root, 'etc/systemd/system'), { recursive: true })
  writeFileSync(layout.unit('diseq-backup.service'), `[Service]\nEnvironment="DISEQ_HOME=${home}"\n`)
  await assert.rejects(service('install', '--home', join(root, 'net/node1')), /already runs .*node0/)
})

test("an installation refuses an operator's line that systemd ignores, without quoting it", async (t) => {
  const { home, state, service, layout } = aServer(t)
  await service('install', '--home', home)
  const unit = layout.unit('diseq.service')
  const dropIn = `${unit}.d/own.conf`
  writeFileSync(dropIn, '[Service]\nMemoryLimit=1G\nEnvironment=A=a hush\n')
  state.dropIns = '/run/systemd/system/service.d/container.conf'
  state.complaints = [
    `${state.dropIns}:2: Unknown key, ignoring.`,
    `${unit}:1: Unknown key, ignoring.`,
    `${layout.generated('diseq.service')}:3: Unknown key, ignoring.`,
    '/usr/lib/systemd/system/other.service:3: Unknown key, ignoring.',
    `${dropIn}:2: Unit uses MemoryLimit=; please use MemoryMax= instead.\n`,
  ].join('\n')
  await service('install')
  state.complaints += `${dropIn}:3: Invalid environment assignment, ignoring: hush\n`
  await assert.rejects(service('install'), /own.conf, line 3: systemd ignores(?!.*hush)/)
  const earlier = state.complaints
  for (const message of [
    "Invalid section header '[Service'",
    'Failed to resolve unit specifiers in %F: Invalid slot',
  ]) {
    state.complaints = `${dropIn}:1: ${message}\n`
    await assert.rejects(service('install'), /own.conf, line 1: systemd ignores/)
  }
  state.complaints = earlier
  writeFileSync(unit, `Mine\n${readFileSync(unit, 'utf8')}`)
  await assert.rejects(service('install'), /diseq.service, line 1: systemd ignores/)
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

test('a symlinked diseq.env is refused while its disk is away', async (t) => {
  const { root, home, service, layout } = aServer(t)
  const target = join(root, 'node.env')
  writeFileSync(target, '# On another disk\n')
  mkdirSync(layout.settings, { recursive: true })
  symlinkSync(target, layout.nodeVariables)
  await service('install', '--home', home)
  rmSync(target)
  await assert.rejects(service('install', '--home', home), /diseq.env: .* does not exist; mount its disk/)
})

test("an installation is refused if it would cancel a line of the operator's", async (t) => {
  const { root, home, service, layout, state } = aServer(t)
  const unit = layout.unit('diseq.service')
  const early = join(`${unit}.d`, '10-denylist.conf')
  state.fragment = join(root, 'diseq.service')
  writeFileSync(state.fragment, '[Service]\nEnvironment=DISEQ_LOG_LEVEL=warn\n')
  await assert.rejects(service('install', '--home', home), /the installed unit would hide this one; move it/)

  mkdirSync(`${unit}.d`, { recursive: true })
  renameSync(state.fragment, layout.adopted('diseq.service'))
  writeFileSync(early, '[Service]\nEnvironment=DISEQ_LOG_LEVEL=debug\n')
  await assert.rejects(
    service('install', '--home', home),
    /10-denylist.conf: its DISEQ_LOG_LEVEL would be overridden by 20-adopted.conf/,
  )
  renameSync(early, join(`${unit}.d`, '50-local.conf'))
  writeFileSync(early, '[Service]\nEnvironment=OTHER=1\nReadWritePaths=/srv\nMemoryMax=4G\n')
  state.env = { DISEQ_LOG_LEVEL: 'debug' }
  assert.match(await service('install', '--home', home), /^Installed/m)
})

test('a failed installation still prints its notes', async (t) => {
  const { home, service, state } = aServer(t)
  state.canStart = false
  await assert.rejects(service('install', '--home', home, ...withBackups), /the node did not start/)
  assert.match(state.printed.join('\n'), /Keep a copy of \S+backup.password/)
})

test("the home is that of a drop-in's --home, and an uninstallation names it", async (t) => {
  const { home, service, layout } = aServer(t)
  mkdirSync(`${layout.unit('diseq.service')}.d`, { recursive: true })
  const dropIn = `[Service]\nEnvironment=DISEQ_HOME=/old\nExecStart=\nExecStart=/usr/bin/env diseq start --home "${home}"\n`
  writeFileSync(layout.adopted('diseq.service'), dropIn)
  assert((await service('install')).includes(`diseq status --home`))
  assert((await service('uninstall')).includes(`pass --home ${home}.`))
})

test('a job that records no backup of this home fails the installation', async (t) => {
  const { home, service, state } = aServer(t)
  state.isBackingUp = false
  await assert.rejects(service('install', '--home', home, ...withBackups), /has recorded no backup of/)
})

test("a node on another home's database is refused before an installation, and stopped after one", async (t) => {
  const { root, home, service, state } = aServer(t)
  const [own, other, descriptor] = [
    join(home, 'database'),
    join(root, 'old/database'),
    join(root, 'proc/7/fd/20'),
  ]
  for (const path of [own, other, join(descriptor, '..')]) mkdirSync(path, { recursive: true })
  for (const path of [own, other]) writeFileSync(join(path, 'LOCK'), '')
  symlinkSync(join(other, 'LOCK'), descriptor)
  await assert.rejects(
    service('install', '--home', home),
    /the node was stopped and disabled, because it opened \S+old/,
  )
  assert.equal(state.commands.at(-1), 'systemctl disable --now diseq.service')
  await assert.rejects(service('install', '--home', home), /the service is running on \S+old/)
  rmSync(descriptor)
  symlinkSync(join(own, 'LOCK'), descriptor)
  assert.match(await service('install', '--home', home), /^Installed/m)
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

test('an installation fails, also when repeated, while the job backs up to another repository', async (t) => {
  const { home, service } = aServer(t)
  await service('install', '--home', home, ...withBackups)
  const change = () => service('install', '--restic-repository', 'sftp:other.example:diseq')
  await assert.rejects(change(), /went to another repository/)
  await assert.rejects(change(), /went to another repository/)
})

test("the job's further environment files are checked too", async (t) => {
  const { root, home, service, layout } = aServer(t)
  await service('install', '--home', home, ...withBackups)
  writeFileSync(
    `${layout.unit('diseq-backup.service')}.d/override.conf`,
    '[Service]\nEnvironmentFile=/etc/own\n',
  )
  writeFileSync(join(root, 'etc/own'), 'export BACKUP_FORGET=off\n')
  await assert.rejects(service('install'), /own, line 1: systemd ignores/)
  writeFileSync(join(root, 'etc/own'), 'DISEQ_ACCOUNTS_FILE=/old.yaml\n')
  await assert.rejects(service('install'), /backups would hold \/old.yaml/)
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
  for (const path of [root, join(root, 'net')]) chmodSync(path, 0o755)
  const link = (path: string, target: string, uid: number) => {
    rmSync(path, { recursive: true, force: true })
    symlinkSync(target, path)
    lchownSync(path, uid, uid)
  }
  const plan = () => service('install', '--home', home, '--dry-run')
  /** The paths outside the home that change their owner. */
  const given = async () =>
    (await plan()).match(/^run find (.*?) ?\S+ -name /m)?.[1]?.replaceAll(`${root}/`, '')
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
  lchownSync(database, 900, 900)
  link(join(home, 'database'), database, 900)
  assert.equal(await given(), 'large')
  for (const name of ['other', 'database.damaged']) writeFileSync(join(large, name), '')
  assert.equal(await given(), 'large/database large/database.damaged')

  // The user may have made that sibling, and can exchange whatever is its own.
  chmodSync(large, 0o1777)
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

test('it reads the home as its owner, and shares only an accounts file that root has chosen', {
  skip,
}, async (t) => {
  const { root, home, link, plan, layout } = aGivenHome(t)
  const [config, accountsFile] = [join(home, 'config.yaml'), join(root, 'accounts.yaml')]
  writeFileSync(accountsFile, 'accounts: {}\n', { mode: 0o600 })
  link(config, accountsFile, 900)
  await assert.rejects(plan(), { code: 'EACCES' })

  // A private file of root's in the home is about to be given to the user.
  rmSync(config)
  writeFileSync(config, `accountsFile: ${accountsFile}\n`, { mode: 0o600 })
  await assert.rejects(plan(), /owner cannot read this accounts file; .* set DISEQ_ACCOUNTS_FILE/)
  chmodSync(accountsFile, 0o644)
  assert.doesNotMatch(await plan(), /chmod 640/)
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

test('it refuses an accounts file that only its backup job would be denied', { skip }, async (t) => {
  const { home, layout, service } = aGivenHome(t)
  const accountsFile = join(layout.settings, 'accounts.yaml')
  mkdirSync(layout.settings, { recursive: true })
  writeFileSync(accountsFile, 'accounts: {}\n', { mode: 0o600 })
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${accountsFile}\n`)
  const install = () => service('install', '--home', home, '--no-node', '--dry-run', ...withBackups)
  await assert.rejects(install(), /owner cannot read this accounts file/)
  writeFileSync(layout.nodeVariables, `DISEQ_ACCOUNTS_FILE=${accountsFile}\n`)
  assert.match(await install(), /diseq-backup.timer/)
})

test('an accounts file that root has shared with the sandbox stays shared', { skip }, async (t) => {
  const { root, home, service } = aServer(t)
  if (!isHidden(root)) return t.skip('needs a temporary directory that the sandbox hides')
  mkdirSync(join(root, 'private'))
  writeFileSync(join(root, 'private/accounts.yaml'), 'accounts: {}\n', { mode: 0o600 })
  writeFileSync(join(home, 'config.yaml'), `accountsFile: ${root}/private/accounts.yaml\n`)
  assert.match(await service('install', '--home', home), /chmod 640/)
  execFileSync('chown', ['-R', '900:900', home])
  assert.doesNotMatch(await service('install'), /^write/m)
})

test('it shares no other file as the accounts file, and tightens only keys of the node', async (t) => {
  const { home, service, layout } = aServer(t)
  assert.match(
    await service('install', '--home', home, ...withBackups),
    /keys -user diseq .* runuser -u diseq -- chmod/,
  )
  for (const path of [layout.password, layout.backupVariables]) {
    writeFileSync(join(home, 'config.yaml'), `accountsFile: ${path}\n`)
    await assert.rejects(service('install'), ({ message }: Error) => message.startsWith(`${path}, line 1`))
  }
})

test('the sandbox gets no directory for a missing accounts file that config.yaml names', async (t) => {
  const { root, home, service } = aServer(t)
  const isBound = async (directory: string) => {
    writeFileSync(join(home, 'config.yaml'), `accountsFile: ${directory}/accounts.yaml\n`)
    const plan = await service('install', '--home', home, '--dry-run')
    return /BindReadOnlyPaths=.*/.exec(plan)?.[0].includes(directory) ?? false
  }
  assert.equal(await isBound('/home/no-such-user'), false)
  mkdirSync(join(root, 'private'))
  writeFileSync(join(root, 'private/accounts.yaml'), 'accounts: {}\n')
  assert.equal(await isBound(join(root, 'private')), isHidden(root))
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

test("it compares the node's settings with its files: an error after a start, and otherwise a due restart", async (t) => {
  const { home, state, service, layout } = aServer(t)
  mkdirSync(layout.settings, { recursive: true })
  writeFileSync(layout.nodeVariables, 'DISEQ_CLOSED=on\n')
  await assert.rejects(service('install', '--home', home), /other settings than its files give for .*closed/)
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
  const empty = join(home, 'empty')
  writeFileSync(empty, '\n')
  const cases = [
    [['--restic-repository', 'root@backup.example:diseq'], /an address such as sftp:/],
    [['--restic-repository', 'backup.example/diseq'], /For another machine/],
    [['--restic-repository', '//nas/share'], /For another machine/],
    [[...withBackups, '--restic-password-file', empty], /password file is empty/],
    [[...withBackups, '--restic-password-file', `${empty}.not`], /password file not found/],
    [['--prometheus-token', empty], /expected one token/],
  ] as const
  for (const [flags, reason] of cases)
    await assert.rejects(service('install', '--home', home, ...flags), reason)
  await assert.rejects(service('install'), /var\/lib\/diseq: not a node's home; run "diseq init"/)
  assert.deepEqual(readdirSync(root), ['net'])
})
