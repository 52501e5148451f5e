// Tests docs/run/install.md: the command from a packed file and from a git URL, and the unit of systemd. Needs git and the
// package registry, and systemd-analyze only for the check of the unit.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { waitForReady } from '../support/cluster.ts'
import { freePorts } from '../support/free-ports.ts'
import { stepsOf } from '../support/manual/steps.ts'
import { tempDir } from '../support/scope.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const scratch = tempDir()
const unit = join(root, 'config', 'systemd', 'diseq.service')
/** The PATH of a server with a current Node. */
const path = [dirname(process.execPath), process.env.PATH].join(delimiter)

const skip = reasonToSkip()

/** Installs the command for all users of an imagined machine, with an empty cache. Returns its folder of programs. */
function installed(name: string, packed: string): string {
  const prefix = join(scratch, name)
  run('npm', ['install', '--global', '--prefix', prefix, '--cache', join(scratch, `${name}-cache`), packed])
  return join(prefix, 'bin')
}

test('a fresh clone installs with an empty cache, warns of no scripts, and has the command', { skip }, () => {
  const cwd = join(scratch, 'fresh')
  run('git', ['clone', '--quiet', root, cwd])
  const { stderr } = run('npm', ['ci', '--cache', join(scratch, 'fresh-cache')], { cwd })
  assert.doesNotMatch(stderr, /install scripts|allowScripts|EBADENGINE/)
  assert.match(run(join(cwd, 'node_modules', '.bin', 'node'), ['--version']).stdout, /^v26\./)
  assert.match(run('npx', ['--no-install', 'diseq', '--help'], { cwd }).stdout, /^Usage: diseq/)
})

test('a clone of a git URL is packed, installed for all users, and has the command', {
  skip,
  timeout: 600_000,
}, () => {
  const url = `git+${pathToFileURL(root).href}`
  const { stdout } = run('npm', ['pack', '--silent', '--cache', join(scratch, 'pack-cache'), url])
  const bin = installed('from-git', join(scratch, stdout.trim().split('\n').at(-1) ?? ''))
  assert.match(run(join(bin, 'diseq'), ['--version']).stdout, /^\d+\.\d+\.\d+$/m)
})

/** A PATH that begins with the programs of these packages. */
function pathWith(...names: string[]): string {
  const folder = tempDir()
  writeFileSync(join(folder, 'package.json'), '{"allowScripts":{"node":true}}')
  run('npm', ['install', ...names], { cwd: folder })
  return [join(folder, 'node_modules', '.bin'), path].join(delimiter)
}

test('npm 12 follows the page, and runs the commands of the README', { skip, timeout: 900_000 }, () => {
  const [clone, prefix] = [join(scratch, 'clone'), join(scratch, 'by-npm-12')]
  run('git', ['clone', '--quiet', root, clone])
  const env = { PATH: pathWith('npm@12.2.3'), npm_config_prefix: prefix }
  const type = (text: string) => run('bash', ['-ec', text], { cwd: clone, env }).stdout
  assert.match(type('npm --version'), /^12\./)
  const [step] = stepsOf('docs/run/install.md', 'The command')
  assert(step?.kind === 'commands')
  type(step.text)
  assert.match(type(`${prefix}/bin/diseq testnet --output net`), /^Created 4 nodes/)
  assert.match(type('npm start -- --help'), /^Usage: diseq devnet/m)
  assert.match(type('npx diseq --help'), /^Usage: diseq/)
})

test('Node 24 is told in one sentence that it is too old for the command', { skip, timeout: 600_000 }, () => {
  const packed = run('npm', ['pack', '--silent', root]).stdout.trim().split('\n').at(-1)
  const prefix = join(scratch, 'by-node-24')
  const env = { ...process.env, PATH: pathWith('node@24.24.0') }
  const args = ['install', '--global', '--loglevel=error', '--prefix', prefix, `./${packed}`]
  const { status, stderr } = spawnSync('npm', args, { cwd: scratch, encoding: 'utf8', env })
  assert.match(stderr, /diseq requires Node 26 or newer, but this is v24\./)
  assert.notEqual(status, 0)
  assert(!existsSync(join(prefix, 'bin', 'diseq')))
})

test('an installed node runs as the unit of systemd has it', { skip, timeout: 600_000 }, async () => {
  const packed = run('npm', ['pack', '--silent', root]).stdout.trim().split('\n').at(-1)
  const bin = installed('from-file', join(scratch, packed ?? ''))
  const port = await freePorts(2)
  const ports = ['--base-http-port', String(port), '--base-p2p-port', String(port + 1)]
  run(join(bin, 'diseq'), ['testnet', '--output', 'net', '--validators', '1', ...ports])

  const lines = readFileSync(unit, 'utf8').split('\n')
  const valuesOf = (key: string) =>
    lines.filter((line) => line.startsWith(`${key}=`)).map((line) => line.slice(key.length + 1))
  const variables = Object.fromEntries(valuesOf('Environment').map((text) => text.split(/=(.*)/).slice(0, 2)))
  assert.equal(variables.DISEQ_HOME, '/var/lib/diseq')
  const [command = '', ...args] = valuesOf('ExecStart')[0]?.split(' ') ?? []
  const env = { ...variables, DISEQ_HOME: join(scratch, 'net', 'node0'), PATH: `${bin}${delimiter}${path}` }
  const node = spawn(command, args, { cwd: '/', env, stdio: 'ignore' })
  const ended = once(node, 'exit')
  try {
    await waitForReady(`http://127.0.0.1:${port}`)
  } finally {
    node.kill('SIGTERM')
  }
  assert.deepEqual(await ended, [0, null])
})

test('a program gets the client and the verifier by the name of the package', {
  skip,
  timeout: 600_000,
}, () => {
  const packed = run('npm', ['pack', '--silent', root]).stdout.trim().split('\n').at(-1)
  const app = tempDir()
  writeFileSync(join(app, 'package.json'), '{"name":"app","version":"1.0.0","private":true,"type":"module"}')
  run('npm', ['install', join(scratch, packed ?? '')], { cwd: app })
  writeFileSync(
    join(app, 'main.js'),
    "import { Client, trustGenesis, verifyProof } from 'diseq'\nconsole.log(typeof Client, typeof trustGenesis, typeof verifyProof)",
  )
  assert.equal(run(process.execPath, ['main.js'], { cwd: app }).stdout, 'function function function\n')
  assert.match(readFileSync(join(app, 'node_modules/diseq/examples/chat.ts'), 'utf8'), /from 'diseq'/)
})

const noAnalyzer =
  spawnSync('systemd-analyze', ['--version']).status === 0 ? false : 'systemd-analyze is missing'

test('systemd finds nothing wrong with the unit', { skip: noAnalyzer }, () => {
  const { stdout, stderr } = run('systemd-analyze', ['verify', unit])
  assert.equal(`${stdout}${stderr}`, '')
})

function run(command: string, args: readonly string[], { cwd = scratch, env = {} } = {}) {
  const result = spawnSync(command, args, {
    cwd,
    encoding: 'utf8',
    env: { ...process.env, PATH: path, ...env },
  })
  assert.equal(result.status, 0, `${command} ${args.join(' ')}\n${result.stdout}\n${result.stderr}`)
  return result
}

function reasonToSkip(): string | false {
  if (spawnSync('git', ['-C', root, 'rev-parse', 'HEAD']).status !== 0)
    return 'git, or a git checkout, is missing'
  const ping = spawnSync('npm', ['ping', '--fetch-retries=0', '--fetch-timeout=10000'], { cwd: scratch })
  return ping.status === 0 ? false : 'the package registry is out of reach'
}
