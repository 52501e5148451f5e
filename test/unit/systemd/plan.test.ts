import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { layoutOf } from '../../../src/systemd/layout.ts'
import { type InstallOptions, planInstall, planUninstall } from '../../../src/systemd/plan.ts'
import { describeStep, type Plan } from '../../../src/systemd/steps.ts'
import type { Server } from '../../../src/systemd/survey.ts'

const layout = layoutOf('/')
const names = ['diseq.service', 'diseq-backup.service', 'diseq-backup.timer']
const shipped = Object.fromEntries(
  [...names.map((name) => `systemd/${name}`), 'prometheus/alerts.yml', 'prometheus/local.yml'].map((name) => [
    name,
    readFileSync(new URL(`../../../config/${name}`, import.meta.url), 'utf8'),
  ]),
)
const [nodeUnit, backupUnit] = [layout.unit('diseq.service'), layout.unit('diseq-backup.service')]
const user = { name: 'diseq', ids: { uid: 900, gid: 901 }, hasGroup: true }
const repository = 'sftp:backup.example:diseq'

const packagedConfig = 'scrape_configs:\n  - job_name: node\n'
const packagedUnit =
  '[Service]\nEnvironmentFile=/etc/default/prometheus\nExecStart=/usr/bin/prometheus $ARGS\n'

const fresh: Server = {
  ...{ layout, shipped, files: new Map(), variables: {}, userName: undefined, newId: 'abc' },
  user: { name: 'diseq', ids: undefined, hasGroup: false },
  program: {
    node: '/usr/bin/node',
    main: '/usr/lib/diseq/main.js',
    folder: '/usr/lib/diseq',
    isOnPath: true,
  },
  restic: '/usr/bin/restic',
  environmentFiles: [layout.nodeVariables],
  backupFiles: [layout.nodeVariables, layout.backupVariables],
  otherUse: { entries: [], userName: undefined },
  password: undefined,
  linkedSettings: [],
  ...{
    danglingFiles: [],
    variablesOnVolume: undefined,
    otherDatabase: undefined,
    unitSources: new Map(),
  },
  hasPrometheus: true,
  prometheusPackage: {
    configMd5: createHash('md5').update(packagedConfig).digest('hex'),
    unit: packagedUnit,
  },
  home: '/var/lib/diseq',
  database: '/var/lib/diseq/database',
  accountsFile: '/var/lib/diseq/accounts.yaml',
  accountsState: 'valid',
  isAccountsFileDenied: false,
  ...{ stores: [], access: [], isDatabaseMountPoint: false, isCopyBesideDatabase: true, hasUsualCopy: false },
  node: 'stopped',
  lastBackup: undefined,
}

const plan = (server: Partial<Server> = {}, options: Partial<InstallOptions> = {}) =>
  planInstall({ ...fresh, ...server }, { hasNode: true, ...options })
const linesOf = ({ steps }: Plan) => steps.map((step) => describeStep(step, String)).join('\n')
const filesOf = ({ steps }: Plan) =>
  new Map(steps.flatMap((step) => (step.kind === 'write' ? [[step.path, step.text] as const] : [])))
const withFiles = (files: Record<string, string>) => ({ files: new Map(Object.entries(files)) })

/** The server after a plan was carried out. */
function after(done: Plan): Partial<Server> {
  return {
    user,
    password: Buffer.from('secret\n'),
    files: new Map([...filesOf(done), [layout.password, 'secret\n']]),
    access: [{ path: layout.settings, uid: 0, gid: 901, mode: 0o750 }],
    node: 'running',
    lastBackup: { time: 1, hasSucceeded: true, checkedPart: 1 },
  }
}

describe('the plan of an installation', () => {
  it('creates the user before it gives it the home, and starts the node after it has written the units', () => {
    assert.match(
      linesOf(plan()),
      /useradd --system.*chown -h diseq:.*write \S+diseq.service\n.*daemon-reload.*restart diseq.service\nwait until/s,
    )
    assert.doesNotMatch(linesOf(plan({ user })), /useradd|backup\./)
    assert.match(plan().notes.join(), /no backups/)
    assert.match(filesOf(plan()).get(nodeUnit) ?? '', /^After=time-sync.target$/m)
  })

  it('is repeated without a write, a restart or a backup, unless the program has changed', () => {
    const server = after(plan({}, { repository, monitorToken: 'token' }))
    assert.doesNotMatch(linesOf(plan(server)), /write|restart (diseq|prometheus).service|back up|password/)
    assert.match(linesOf(plan({ ...server, node: 'outdated' })), /restart diseq.service/)
    // The second is the record of release 0.8.0, which verified nothing.
    for (const rest of [{ checkedPart: 1, failure: 'full' }, {}])
      assert.match(
        linesOf(plan({ ...server, lastBackup: { time: 1, hasSucceeded: true, ...rest } })),
        /back up now/,
      )
  })

  it("drops the old repository's success once the new one opens, and before its address is written", () => {
    const server = after(plan({}, { repository }))
    assert.match(
      linesOf(plan(server, { repository: '/srv/new' })),
      /open or create.*write \S+last-backup.json\n.*write \S+backup.env/s,
    )
    assert.doesNotMatch(linesOf(plan(server, { repository })), /last-backup.json|back up/)
    assert.match(linesOf(plan({ ...server, lastBackup: { time: 2, hasSucceeded: false } })), /back up now/)
  })

  it('tries a repository before it replaces the working one, and never loses a password or shows a secret', () => {
    const server = after(plan({}, { repository }))
    const next = plan(server, {
      repository: 'rest:https://anna:hush@host/',
      password: { path: '/root/new', bytes: Buffer.from('hush\n') },
    })
    assert.match(
      linesOf(next),
      /open or create.*keep a copy of \S+password.*write \S+password.*write \S+backup.env.*back up now/s,
    )
    assert.doesNotMatch(linesOf(next), /hush/)
    for (const step of next.steps) if (step.kind === 'write') assert.equal(step.isSecret, true, step.path)
    assert.equal(
      filesOf(next).get(layout.backupVariables),
      'BACKUP_ID=abc\nRESTIC_REPOSITORY=rest:https://anna:hush@host/\n',
    )
  })

  it('backs up after a change of the keys, the lists or the accounts, wherever those are', () => {
    const files = filesOf(plan({ accountsFile: '/srv/100% accounts.yaml' }, { repository }))
    const textOf = (name) => files.get(layout.unit(name)) ?? ''
    const pathsOf = (name) => textOf(name).match(/(?<=^PathChanged=).*/gm)
    const parts = /^Wants=(.*)/m.exec(textOf('diseq-backup.path'))[1].split(' ')
    assert.deepEqual(pathsOf('diseq-backup.path'), ['/var/lib/diseq/keys', '/etc/diseq'])
    // systemd misses the changes of all paths of a unit while one of them is absent.
    assert.deepEqual(parts.map(pathsOf), [
      ['/var/lib/diseq/config.yaml'],
      ['/var/lib/diseq/guards.yaml'],
      ['/var/lib/diseq/denials.json'],
      ['/srv/100%% accounts.yaml'],
    ])
    for (const name of parts)
      assert.match(textOf(name), /^PartOf=diseq-backup.path$.*^Unit=diseq-backup.service$/ms)
    // The default, Before=paths.target, would keep a node on a network volume from starting at boot.
    for (const name of [...parts, 'diseq-backup.path'])
      assert.match(textOf(name), /^DefaultDependencies=no$/m)
  })

  it("opens the directory of a database on another disk, and puts the backup's copy there", () => {
    const database = '/mnt/large disk/database'
    const store = {
      path: database,
      given: ['/mnt/large disk'],
      isDirectoryGiven: true,
      uid: 0,
      directoryUid: 0,
    }
    const server = { database, stores: [store], isCopyBesideDatabase: false, hasUsualCopy: true }
    const moved = plan(server, { repository })
    const files = filesOf(moved)
    assert.match(
      files.get(layout.generated('diseq.service')) ?? '',
      /^RequiresMountsFor=\S+ "\/mnt\/large disk\/database"$.*^ReadWritePaths=\S+ "\/mnt\/large disk"$/ms,
    )
    assert.match(
      files.get(layout.generated('diseq-backup.service')) ?? '',
      /"BACKUP_DIR=\/mnt\/large disk\/database.backup"/,
    )
    assert.match(
      linesOf(moved),
      /find \/mnt\/large disk \/var\/lib\/diseq -name database.backup -prune.*restart diseq.service/s,
    )
    assert.match(moved.notes.join(), /Delete the old one, \/var\/backups\/diseq/)

    assert.match(linesOf(plan({ database: '/mnt/[a]' })), /-name \\\[a].backup/)

    const withStore = (changes: object) => plan({ ...server, stores: [{ ...store, ...changes }] })
    const shared = withStore({ given: [database], isDirectoryGiven: false })
    assert.match(linesOf(shared), /find \/mnt\/large disk\/database \/var/)
    assert.match(shared.notes.join(), /large disk keeps its owner/)
    // The node could replace `a` by a symlink.
    const nested = ['/home/large/database', '/home/large/a/b/signing-record'].map((path) => ({
      ...store,
      path,
    }))
    const bound = plan({
      ...server,
      stores: nested,
      accountsFile: '/home/large/a/c/accounts.yaml',
    }).steps.flatMap((step) => (step.kind === 'write' && step.text.match(/^Bind.*/gm)) || [])
    assert.deepEqual(bound, ['BindPaths=/home/large'])
    assert.throws(() => withStore({ uid: undefined }), /mount its disk/)
    assert.throws(
      () => withStore({ given: [] }),
      /run "useradd --system diseq; chown -R diseq: '\/mnt\/large disk\/database'"/,
    )
  })

  it("lets the node read its accounts in a closed /etc/diseq, but not the backup's secrets", () => {
    const accountsFile = '/etc/diseq/accounts.yaml'
    const ofRoot = (path: string, mode: number) => ({ path, uid: 0, gid: 0, mode })
    const access = [
      ofRoot(layout.settings, 0o700),
      ofRoot(accountsFile, 0o600),
      ofRoot(layout.password, 0o644),
      ofRoot('/etc/diseq/app.token', 0o644),
    ]
    assert.match(
      linesOf(plan({ user, accountsFile, access })),
      /chown root:901 \S+accounts.yaml\nrun chmod 640 \S+accounts.yaml\nrun chmod go= \S+password\nrun chmod go= \S+app.token\n.*\/etc\/diseq with mode 750\nrun chown root:901 \/etc\/diseq$/m,
    )
  })

  it('opens each directory on the way to the accounts, and keeps the other files there private', () => {
    const [directory, accountsFile] = ['/etc/diseq/node', '/etc/diseq/node/accounts.yaml']
    const linesWith = (ofSettings: number, ofDirectory: number, linkedSettings: string[] = []) => {
      const modes = {
        [layout.settings]: ofSettings,
        [directory]: ofDirectory,
        [accountsFile]: 0o644,
        [`${directory}/app.token`]: 0o644,
      }
      const access = Object.entries(modes).map(([path, mode]) => ({ path, uid: 0, gid: 0, mode }))
      return linesOf(plan({ user, accountsFile, access, linkedSettings })).match(
        /^run ch.* \/etc\/diseq\/node.*/gm,
      )
    }
    const protect = `run chmod go= ${directory}/app.token`
    const open = [`run chown root:901 ${directory}`, `run chmod 750 ${directory}`]
    assert.deepEqual(linesWith(0o755, 0o700), [protect, ...open])
    assert.deepEqual(linesWith(0o700, 0o755), [protect])
    assert.equal(linesWith(0o755, 0o755), null)
    assert.equal(linesWith(0o755, 0o700, [directory]), null)
  })

  it('watches a symlinked setting, and leaves the mode of its target alone', () => {
    const path = '/etc/diseq/ca.pem'
    const linked = plan(
      { linkedSettings: [path], access: [{ path, uid: 0, gid: 0, mode: 0o644 }] },
      { repository },
    )
    assert.match(filesOf(linked).get(layout.unit('diseq-backup.path')) ?? '', /^PathChanged=\S+ca.pem$/m)
    assert.doesNotMatch(linesOf(linked), /ca.pem/)
  })

  it('runs a program or a home that the sandbox would hide', () => {
    const program = {
      node: '/root/.nvm/node',
      main: '/root/.nvm/lib/main.js',
      folder: '/root/.nvm/lib',
      isOnPath: false,
    }
    const files = filesOf(plan({ program, home: '/home/anna/node' }, { repository }))
    assert.match(
      files.get(layout.generated('diseq.service')) ?? '',
      /StateDirectory=\nProtectHome=tmpfs\nBindPaths=\/home\/anna\/node\nBindReadOnlyPaths=\/root\/.nvm\/node \/root\/.nvm\/lib\nExecStart=\nExecStart=\/root\/.nvm\/node \S+main.js start\n$/,
    )
    assert.match(
      files.get(layout.generated('diseq-backup.service')) ?? '',
      /^ExecStart=\/root\/.nvm\/node \S+ service backup /m,
    )
    assert.throws(() => plan({ home: '/srv/a\nExecStart=b' }), /cannot use a path/)
  })

  it('refuses a unit with an added or a deleted line, but not one with a comment', () => {
    const unit = shipped['systemd/diseq.service'] ?? ''
    for (const edited of [`${unit}Environment=DISEQ_CLOSED=on\n`, unit.replace(/^EnvironmentFile=.*/m, '')])
      assert.throws(
        () => plan(withFiles({ [nodeUnit]: edited })),
        /was edited.*"systemctl edit diseq.service"/,
      )
    assert.equal(filesOf(plan(withFiles({ [nodeUnit]: `# Mine\n${unit}` }))).get(nodeUnit), unit)
  })

  it('warns of an environment file on a volume of its own', () => {
    assert.match(
      plan({ variablesOnVolume: '/mnt/diseq' }).notes.join(),
      /diseq is not on the root file system/,
    )
  })

  it('refuses backups of another accounts file than the node reads', () => {
    const server = withFiles({ [layout.nodeVariables]: 'DISEQ_ACCOUNTS_FILE=/old.yaml\n' })
    const reading = (path) => plan({ ...server, accountsFile: path }, { repository })
    assert.throws(() => reading('/new.yaml'), /backups would hold \/old.yaml, but the node reads \/new.yaml/)
    assert.match(linesOf(reading('/old.yaml')), /back up now/)
  })

  it("does not override Prometheus's flags where they are set elsewhere", () => {
    for (const unit of [
      `${packagedUnit}Environment=ARGS=--a\n`,
      `[Service]\nEnvironmentFile=/etc/own\n${packagedUnit}`,
    ])
      assert.throws(
        () => plan({ prometheusPackage: { ...fresh.prometheusPackage, unit } }, { monitorToken: 'token' }),
        /does not set ARGS/,
      )
  })

  it("refuses the job's own accounts file, and always tests a job that has its own home", () => {
    const withDropIn = (variable) => {
      const dropIns = new Map([[`${backupUnit}.d/override.conf`, `[Service]\nEnvironment=${variable}\n`]])
      return plan({
        ...after(plan({}, { repository })),
        unitSources: new Map([['diseq-backup.service', { dropIns }]]),
      })
    }
    assert.throws(() => withDropIn('DISEQ_ACCOUNTS_FILE=/old.yaml'), /backups would hold \/old.yaml/)
    assert.match(linesOf(withDropIn('DISEQ_HOME=/srv/old')), /back up now/)
    assert.doesNotMatch(linesOf(withDropIn('OTHER=1')), /back up now/)
  })

  it("drops a record that came with a copied home before it writes the job's files, and checks a running node", () => {
    const server = after(plan({}, { repository }))
    assert.match(
      linesOf(plan({ ...server, home: '/srv/new' })),
      /last-backup.json\n.*write \S+backup.service.d/s,
    )
    assert.match(linesOf(plan(server)), /wait until the node runs/)
    const partOf = (options) =>
      plan({ ...server, home: '/srv/new' }, options).steps.find(({ kind }) => kind === 'expect-backups')
        .checkedPart
    assert.deepEqual([partOf({}), partOf({ repository: '/srv/other' })], [1, 0])
    assert.match(
      linesOf(plan({ ...server, lastBackup: { time: 1, hasSucceeded: false, checkedPart: 1 } })),
      /back up now/,
    )
  })

  it('lets the job keep a copy below /var/tmp, which systemd would discard', () => {
    const dropInWith = (copy: string) =>
      filesOf(plan(withFiles({ [layout.backupVariables]: `BACKUP_DIR=${copy}\n` }), { repository })).get(
        layout.generated('diseq-backup.service'),
      ) ?? ''
    assert.match(dropInWith('/var/tmp/diseq'), /^PrivateTmp=no$/m)
    assert.doesNotMatch(dropInWith('/var/copy'), /PrivateTmp/)
  })

  it('leaves a node alone that a container runs, also when it is repeated without the flag', () => {
    assert.throws(() => plan({ node: 'elsewhere' }), /running outside systemd/)
    const first = plan({ node: 'elsewhere' }, { hasNode: false, repository })
    for (const each of [first, plan({ ...after(first), node: 'stopped' })])
      assert.doesNotMatch(linesOf(each), /useradd|chown|diseq\.service/)
  })

  it("replaces only Prometheus's default configuration, and moves it to loopback", () => {
    const { config, flags } = layout.prometheus
    const monitored = (text: string) =>
      plan(withFiles({ [config]: text, [flags]: '# Flags\nARGS=""\n' }), { monitorToken: 'token' })
    const files = filesOf(monitored(packagedConfig))
    assert.deepEqual(
      [files.has(config), files.get(flags)],
      [true, '# Flags\nARGS=--web.listen-address=127.0.0.1:9090\n'],
    )
    assert.equal(
      filesOf(monitored('scrape_configs: [{ job_name: diseq }, { job_name: shop }]')).has(config),
      false,
    )
    for (const [rules, isWarned] of [
      ['[]', true],
      ['[shop.yml]', true],
      ['[node-alerts.yml]', true],
      ["['rules/*.yml']", true],
      ['[alerts.yml]', false],
      ['[/etc/prometheus/alerts.y?l]', false],
      ["['*.yml']", false],
    ]) {
      const { notes } = monitored(`scrape_configs: [{ job_name: diseq }]\nrule_files: ${rules}`)
      assert.equal(/no alert can fire/.test(notes.join()), isWarned, rules)
    }
    for (const edit of ['rule_files: [company.yml]\n', '#  - job_name: diseq\n', '[\n'])
      assert.throws(() => monitored(packagedConfig + edit), /has your own settings/)
  })

  it("keeps Prometheus's private flags private, and joins their lines", () => {
    const { flags: path } = layout.prometheus
    const server = {
      ...withFiles({ [path]: 'KEY=secret\nARGS="--a\n  --b"\n' }),
      arePrometheusFlagsSecret: true,
    }
    const text = "KEY=secret\nARGS='--a --b --web.listen-address=127.0.0.1:9090'\n"
    assert.deepEqual(
      plan(server, { monitorToken: 'token' }).steps.find((step) => step.path === path),
      { kind: 'write', path, text, isSecret: true },
    )
  })

  it('warns of a Prometheus that is not on loopback, also when repeated without the token', () => {
    const { flags, token } = layout.prometheus
    const isWarned = (args, options) =>
      /other machines/.test(
        plan(withFiles({ [flags]: `ARGS="${args}"\n`, [token]: 't' }), options).notes.join(),
      )
    const first = { monitorToken: 'token' }
    assert.deepEqual(
      [
        isWarned('--web.listen-address=:9090', first),
        isWarned('', {}),
        isWarned("--title='a b'", first),
        isWarned('--web.listen-address [::1]:9090', {}),
      ],
      [true, true, false, false],
    )
  })

  it('refuses variables that systemd would expand', () => {
    assert.throws(
      () => plan({ variables: { DISEQ_ACCOUNTS_FILE: '%E/accounts.yaml' } }),
      /does not expand specifiers/,
    )
  })

  it('refuses a repository inside the copy that it would store', () => {
    assert.throws(() => plan({}, { repository: layout.backupCopy }), /would back itself up/)
    assert.throws(() => plan({}, { repository: `${layout.backupCopy}/restic` }), /would back itself up/)
    assert.ok(plan({}, { repository: `${layout.backupCopy}-restic` }).steps.length > 0)
  })

  it('refuses a Prometheus whose unit would leave it on every interface', () => {
    const withUnit = (unit: string) =>
      filesOf(plan({ prometheusPackage: { configMd5: undefined, unit } }, { monitorToken: 'token' }))
    const own = '[Service]\nExecStart=\nExecStart=/opt/prometheus'
    for (const unit of [own, `${own} $ARGS`, packagedUnit + own])
      assert.throws(() => withUnit(unit), /metrics on every interface/)
    assert.equal(withUnit(`${own} \\\n --web.listen-address=[::1]:9090`).has(layout.prometheus.flags), false)
    const unit = `${packagedUnit}\nEnvironmentFile=-/etc/site.env\n`
    const { notes } = plan({ prometheusPackage: { configMd5: undefined, unit } }, { monitorToken: 'token' })
    assert.match(notes.join(), /if \/etc\/site.env sets ARGS/)
  })

  it('updates the alert rules only if they are unedited', () => {
    const { alerts, token } = layout.prometheus
    const earlier = { ...shipped, 'prometheus/alerts.yml': 'groups: []\n' }
    const installed = filesOf(plan({ shipped: earlier }, { monitorToken: 'token' })).get(alerts) ?? ''
    const updated = (text: string) => plan(withFiles({ [alerts]: text, [token]: 'token\n' }))
    assert.match(filesOf(updated(installed)).get(alerts) ?? '', /DiseqBackupFailed/)
    for (const text of [`# Ours\n${installed}`, `${installed}# Ours\n`, 'groups: []\n']) {
      assert.equal(filesOf(updated(text)).has(alerts), false)
      assert.match(updated(text).notes.join(), /alerts.yml has your own changes/)
    }
  })

  it('is refused if systemd would drop a line of an environment file', () => {
    for (const path of [layout.nodeVariables, layout.backupVariables])
      assert.throws(
        () => plan(withFiles({ [path]: '\nexport DISEQ_CLOSED=on\n' })),
        /env, line 2: systemd ignores/,
      )
  })

  it('names a missing program before it changes anything', () => {
    assert.throws(() => plan({ restic: undefined }, { repository }), /restic is not installed/)
    assert.throws(
      () => plan({ hasPrometheus: false }, { monitorToken: 'token' }),
      /Prometheus is not installed/,
    )
  })
})

describe('the plan of an uninstallation', () => {
  it('stops every unit, and removes only the units and the profile', () => {
    const installed = plan({}, { repository, monitorToken: 'token' })
    const lines = linesOf(planUninstall({ ...fresh, ...after(installed) }, shipped)).split('\n')
    assert.match(
      lines[0] ?? '',
      /disable --now diseq-backup.path diseq-backup.timer diseq-backup.service diseq.service diseq-clock.service$/,
    )
    assert.deepEqual(
      lines.slice(1, -1).sort(),
      [...filesOf(installed).keys()]
        .filter((path) => /systemd|profile/.test(path))
        .map((path) => `remove ${path}`)
        .sort(),
    )
    assert.deepEqual(planUninstall(fresh, shipped).steps, [])
  })

  it('keeps a copy of an edited unit, and says so', () => {
    const unit =
      shipped['systemd/diseq.service']?.replace('Type=exec', '$&\nEnvironment=DISEQ_CLOSED=on') ?? ''
    const edited = planUninstall({ ...fresh, ...withFiles({ [nodeUnit]: unit }) }, shipped)
    assert.match(linesOf(edited), /keep a copy of \S+diseq.service as .*remove \S+diseq.service/s)
    assert.match(edited.notes.join(), /will lack your own lines/)
  })
})
