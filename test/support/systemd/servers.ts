// Servers with a real systemd, each in namespaces of its own (boot.sh), on which people type the manual's commands.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Hosts, lacksHosts } from '../manual/hosts.ts'
import { missingLines } from '../manual/output.ts'
import { defer, type TestScope, tempDir } from '../scope.ts'
import { type Child, runProgram, spawn } from '../spawn.ts'
import { waitFor } from '../wait.ts'

const bootScript = fileURLToPath(new URL('boot.sh', import.meta.url))
const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const packages = ['restic', 'prometheus', 'sshfs', 'openssh-sftp-server']
/** Stands in for the login at a backup host, whose disk is a folder of /srv/shared. SFTP itself is real. */
const ssh = `#!/bin/sh
for word; do case $word in *.example) host=$word ;; esac; done
[ -d "/srv/shared/$host" ] || { echo "ssh: connect to host $host port 22: No route to host" >&2; exit 255; }
exec /usr/lib/openssh/sftp-server -d "/srv/shared/$host"
`

/** The reason to skip a test that needs these servers; false if they can be made. */
export function lacksServers(): string | false {
  if (process.getuid?.() !== 0) return 'needs root'
  if (!existsSync('/lib/systemd/systemd')) return 'the package systemd is missing'
  const missing = ['apt-get', 'npm', 'curl', 'setpriv'].find(
    (name) => spawnSync(name, ['--version']).status !== 0,
  )
  if (missing !== undefined) return `the program ${missing} is missing`
  if (!/\boverlay\b/.test(readFileSync('/proc/filesystems', 'utf8')))
    return 'the kernel has no overlay file system'
  if (!existsSync('/dev/fuse')) return '/dev/fuse is missing, which the network file system needs'
  if (ownCgroup() === undefined) return 'no writable cgroup of version 2 is mounted'
  return lacksHosts()
}

function ownCgroup(): string | undefined {
  const mount = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1]
  const own = /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
  return mount === undefined || own === undefined ? undefined : join(mount, own)
}

function removeCgroup(folder: string): true {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(folder, entry.name))
  rmdirSync(folder)
  return true
}

export class Site {
  readonly hosts: Hosts
  /** Every server has it as /srv/shared. */
  readonly shared: string
  readonly #test: TestScope
  readonly #registry = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim()

  /** The servers have no route out, so their Debian packages are downloaded here. Nothing is installed on this machine. */
  static async open(test: TestScope, names: readonly string[]): Promise<Site> {
    const site = new Site(test, await Hosts.open(test, names))
    const archives = join(site.shared, 'archives')
    mkdirSync(join(archives, 'partial'), { recursive: true })
    const flags = [
      '-y',
      '--download-only',
      '--reinstall',
      '--no-install-recommends',
      '-o',
      'Debug::NoLocking=1',
      '-o',
      `Dir::Cache::archives=${archives}`,
    ]
    await site.#succeed('apt-get', ['install', ...flags, ...packages])
    return site
  }

  private constructor(test: TestScope, hosts: Hosts) {
    this.#test = test
    this.hosts = hosts
    this.shared = tempDir(test)
  }

  /** Packs a checkout, and caches its dependencies for the servers. @returns the tarball's path on them. */
  async pack(checkout: string, name: string): Promise<string> {
    const folder = join(this.shared, name)
    mkdirSync(folder)
    await this.#succeed('npm', ['pack', '--silent', '--pack-destination', folder], checkout)
    const [file = ''] = readdirSync(folder)
    const flags = ['--global', '--prefix', tempDir(this.#test), '--cache', join(this.shared, 'npm')]
    await this.#succeed('npm', ['install', ...flags, join(folder, file)])
    return `/srv/shared/${name}/${file}`
  }

  async boot(name: string): Promise<SystemdServer> {
    const cgroup = join(ownCgroup() ?? '', `diseq-test-${process.pid}-${name}`)
    const folder = tempDir(this.#test)
    mkdirSync(cgroup)
    defer(this.#test, () => waitFor('the cgroup is empty', () => removeCgroup(cgroup)))
    const [launcher = '', ...args] = this.hosts.launcherOf(name)
    const init = spawn(this.#test, launcher, [
      ...args,
      'bash',
      bootScript,
      name,
      folder,
      cgroup,
      this.shared,
      process.execPath,
    ])
    const variables = [
      `PATH=${path}`,
      'HOME=/root',
      'DEBIAN_FRONTEND=noninteractive',
      'npm_config_prefix=/usr/local',
    ]
    const ofNpm = [`registry=${this.#registry}`, 'cache=/srv/shared/npm', 'offline=true'].map(
      (text) => `npm_config_${text}`,
    )
    const server = new SystemdServer(this.#test, name, init, [...variables, ...ofNpm])
    defer(this.#test, () => server.destroy())
    await waitFor(`${name} has booted`, () => server.isBooted())
    writeFileSync(server.pathOf('/usr/local/bin/ssh'), ssh, { mode: 0o755 })
    // The manual installs it, and this machine has it already after the compat tests.
    await server.type('dpkg --purge prometheus')
    await server.type(`mkdir -p /var/cache/apt/archives && cp /srv/shared/archives/*.deb /var/cache/apt/archives/
      rm -f /etc/apt/apt.conf.d/docker-clean /var/lib/man-db/auto-update
      for deb in /srv/shared/archives/{openssh-sftp-server,sshfs}_*; do [ ! -e "$deb" ] || dpkg -x "$deb" /; done`)
    return server
  }

  async #succeed(program: string, args: readonly string[], cwd = this.shared): Promise<void> {
    const { code, err } = await runProgram(this.#test, program, args, { cwd })
    assert.equal(code, 0, `${program} ${args[0]}: ${err}`)
  }
}

export class SystemdServer {
  readonly name: string
  readonly #test: TestScope
  readonly #init: Child
  readonly #variables: string[]

  constructor(test: TestScope, name: string, init: Child, variables: string[]) {
    this.#test = test
    this.name = name
    this.#init = init
    this.#variables = variables
  }

  /** Of systemd. */
  get #pid(): string {
    const { pid } = this.#init.process
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim()
  }

  async isBooted(): Promise<boolean> {
    assert(this.#init.isRunning, this.#init.output)
    // Before that, a command would run on this machine's own root.
    if (this.#pid === '' || readFileSync(`/proc/${this.#pid}/comm`, 'utf8') !== 'systemd\n') return false
    return (await this.run('systemctl is-active multi-user.target')).code === 0
  }

  /** A power cut: the end of its first process ends all others. */
  async destroy(): Promise<void> {
    if (this.#init.isRunning) await this.#init.stop('SIGKILL')
  }

  pathOf(path: string): string {
    assert(this.#pid !== '' && path.startsWith('/'))
    return `/proc/${this.#pid}/root${path}`
  }

  /** In root's shell, which keeps its exports. */
  async run(commands: string): Promise<{ readonly code: number | null; readonly output: string }> {
    const entry = ['--target', this.#pid, '--all', 'env', '-i', '-C', '/root', ...this.#variables]
    const { code, out, err } = await runProgram(this.#test, 'nsenter', [
      ...entry,
      'bash',
      '-eo',
      'pipefail',
      '-c',
      commands,
    ])
    this.#variables.push(...(commands.match(/(?<=^export )\S+/gm) ?? []))
    return { code, output: out + err }
  }

  /** Fails unless the commands succeed, and print these lines. */
  async type(commands: string, ...shown: string[]): Promise<string> {
    const { code, output } = await this.run(commands)
    if (code !== 0 || missingLines(shown, output).length > 0)
      throw new Error(
        `${this.name} typed\n${commands}\nand expected\n${shown.join('\n')}\nIt exited with ${code}, and printed:\n${output}`,
      )
    return output
  }

  /** Repeats the commands until they do. */
  until(commands: string, ...shown: string[]): Promise<unknown> {
    return waitFor(`${this.name}: ${commands}`, () => this.type(commands, ...shown).then(() => true))
  }

  async json<T>(path: string): Promise<T> {
    return JSON.parse(
      await this.type(`curl -sSf 'http://127.0.0.1:8080${path}' -H "Authorization: Bearer $(cat app.token)"`),
    )
  }
}
