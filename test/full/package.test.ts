// What users get: the packed package, installed outside the checkout. Needs the package registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { waitForReady } from '../support/cluster.ts'
import { freePorts } from '../support/free-ports.ts'
import { lacksPython } from '../support/python.ts'
import { defer, tempDir } from '../support/scope.ts'
import { spawn } from '../support/spawn.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const scratch = tempDir()
/** A project that has installed the package. */
const app = tempDir()
const shipped = join(app, 'node_modules', 'diseq')
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))
const archive = join(scratch, `diseq-${readJson(root, 'package.json').version}.tgz`)

const skip = reasonToSkip()

before(() => {
  if (skip) return
  const { mtimeMs } = statSync(join(root, 'package.json'))
  run('npm', ['pack', '--pack-destination', scratch], root)
  assert.equal(statSync(join(root, 'package.json')).mtimeMs, mtimeMs, 'packing leaves the manifest alone')
  // As `npm init` writes it.
  writeFileSync(
    join(app, 'package.json'),
    '{"name":"app","version":"1.0.0","private":true,"type":"commonjs"}',
  )
  run('npm', ['install', '--no-audit', '--no-fund', archive], app)
})

test('the package installs fewer than 40 packages, and has the command but no sources', { skip }, () => {
  const installed = Object.keys(readJson(app, 'node_modules', '.package-lock.json').packages)
  assert.ok(installed.length < 40, `${installed.length} packages`)
  const files = readdirSync(shipped)
  assert.deepEqual(
    files.filter((name) => ['src', 'test', 'scripts'].includes(name)),
    [],
  )
  for (const name of ['config', 'docs', 'LICENSE', 'SECURITY.md']) assert.ok(files.includes(name), name)
  const main = join(shipped, 'dist', 'cli', 'main.js')
  assert.match(run(process.execPath, [main, 'testnet', '--output', 'net'], app).stdout, /^Created 4 nodes/)
})

test('the installed simulator finds the specification', { skip }, () => {
  const main = join(shipped, 'dist', 'cli', 'main.js')
  assert.match(run(process.execPath, [main, 'simulate', '--faults', 'none'], app).stdout, /violations 0/)
})

test('the Python verifier is installed as a command', { skip: skip || lacksPython() }, () => {
  assert.match(
    run(join(app, 'node_modules', '.bin', 'diseq-verify'), ['audit', '--help'], app).stdout,
    /--senders/,
  )
})

test('every link in the shipped pages leads to a shipped file', { skip }, () => {
  const pages = readdirSync(shipped, { recursive: true, encoding: 'utf8' }).filter((path) =>
    path.endsWith('.md'),
  )
  assert.ok(pages.includes('README.md'))
  const dead = pages.flatMap((page) =>
    [...readFileSync(join(shipped, page), 'utf8').matchAll(/\]\((?!https?:)([^)\s#]+)/g)]
      .filter(([, target = '']) => !existsSync(join(shipped, dirname(page), target)))
      .map(([, target]) => `${page}: ${target}`),
  )
  assert.deepEqual(dead, [])
})

test('the SBOM lists every dependency and all bundled code, and each bundled package has a licence text', {
  skip,
}, () => {
  const dist = join(shipped, 'dist')
  const { bomFormat, metadata, components } = readJson(dist, 'sbom.cdx.json')
  assert.equal(bomFormat, 'CycloneDX')
  assert.match(metadata.component.purl, /^pkg:generic\/diseq@/)
  const of = (ecosystem: string): Record<string, string>[] =>
    components.filter(({ purl }: { purl: string }) => purl.startsWith(`pkg:${ecosystem}/`))
  assert.deepEqual(
    of('generic').map(({ name }) => name),
    ['leveldb', 'snappy', 'libsodium'],
  )
  const ids = new Set(of('npm').map(({ name, version }) => `${name} ${version}`))
  const idsOf = (folder: string) =>
    Object.entries(readJson(folder, 'package.json').dependencies).map((entry) => entry.join(' '))
  // esbuild names the source of each piece of code in a comment.
  const folders = readdirSync(dist, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.js'))
    .flatMap(
      (path) =>
        readFileSync(join(dist, path), 'utf8').match(/(?<=^\/\/ )\S*node_modules\/(@[^/]+\/)?[^/]+/gm) ?? [],
    )
  const inCode = [...new Set(folders)].map((folder) => readJson(root, folder, 'package.json'))
  assert.ok(inCode.length > 100)
  for (const id of [...idsOf(root), ...inCode.map(({ name, version }) => `${name} ${version}`)])
    assert.ok(ids.has(id), `the SBOM has ${id}`)

  const entries = readFileSync(join(dist, 'bundled', 'LICENSES.txt'), 'utf8').split(
    `\n\n${'-'.repeat(80)}\n\n`,
  )
  for (const id of ids.difference(new Set(idsOf(shipped)))) {
    const own = entries.find((entry) => entry.startsWith(`${id} (`)) ?? ''
    const standard = /under the (\S+) licence, whose text is at the end/.exec(own)?.[1]
    const text = standard === undefined ? own : entries.find((entry) => entry.startsWith(`${standard}\n`))
    assert.match(text ?? '', /as.is/i, `${id} has a licence text, down to its disclaimer`)
  }
})

test('the contracts are importable, and their sources and settings reproduce the bytecode', { skip }, () => {
  const load = createRequire(join(app, 'main.js'))
  const solc = createRequire(import.meta.url)('solc')
  const names = ['DiseqLightClient', 'OrderedInbox']
  const [client, inbox] = names.map((name) => load(`diseq/contracts/${name}.json`))
  const sources = Object.fromEntries(
    names.map((name) => [
      `${name}.sol`,
      { content: readFileSync(load.resolve(`diseq/contracts/${name}.sol`), 'utf8') },
    ]),
  )
  const { contracts } = JSON.parse(
    solc.compile(JSON.stringify({ language: 'Solidity', sources, settings: inbox.settings })),
  )
  for (const { contractName: name, compiler, settings, bytecode } of [client, inbox])
    assert.deepEqual(
      [compiler, settings, bytecode],
      [`solc ${solc.version()}`, inbox.settings, `0x${contracts[`${name}.sol`][name].evm.bytecode.object}`],
    )
  // `accept` passes on the errors of `finalBatch`, and clients decode them with the inbox's ABI.
  for (const error of ['NoQuorum', 'NotAscending', 'HighS', 'Malformed']) {
    const [declared, raised] = [inbox, client].map(({ abi }) =>
      abi.find(({ name }: { name: string }) => name === error),
    )
    assert.deepEqual(declared ?? 'missing', raised)
  }
})

test('the package runs a network by npx in an empty folder, and a copy of its examples works with it', {
  skip,
  timeout: 600_000,
}, async (t) => {
  const folder = tempDir(t)
  const base = await freePorts(9)
  const ports = ['--base-http-port', String(base), '--base-p2p-port', String(base + 4)]
  const devnet = ['diseq', 'devnet', '--attest', 'on', ...ports]
  const network = spawn(t, 'npx', ['--yes', '--package', archive, ...devnet], { cwd: folder, detached: true })
  defer(t, () => {
    // Interrupts npx and its child, like Ctrl-C in a terminal.
    process.kill(-(network.process.pid ?? Number.NaN), 'SIGINT')
    return network.ended
  })
  const examples = join(app, 'examples')
  cpSync(join(shipped, 'examples'), examples, { recursive: true })
  const anvil = `@foundry-rs/anvil-${process.platform}-${process.arch === 'x64' ? 'amd64' : process.arch}`
  run('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', `${anvil}@1.7.1`], examples)
  await waitForReady(`http://127.0.0.1:${base}`)
  assert.deepEqual(readdirSync(folder), ['.diseq'])

  const node = ['--node', `http://127.0.0.1:${base}`]
  const genesis = ['--genesis', join(folder, '.diseq', 'node0', 'genesis.json')]
  const diseq = (...args: string[]) =>
    run(process.execPath, [join(shipped, 'dist', 'cli', 'main.js'), ...args, ...node], app).stdout
  const example = (...args: string[]) => run(process.execPath, args, examples).stdout
  const send = (text: string) => diseq('send', '--wait', '--namespace', 'counter', text).split(' ')
  const [id = '', height = ''] = send('add 5')

  assert.match(example('counter-rollup.ts', ...node, ...genesis, '--until', height), /counter 5$/m)
  assert.match(example('auditor.ts', ...node, ...genesis, '--until', height), /one chain/)
  writeFileSync(join(examples, 'calls.txt'), diseq('attest', '--contract', ...genesis) + diseq('attest', id))
  assert.match(example('contract.mjs', 'calls.txt'), /^final: .*"add 5"$/m)

  const ethereum = spawn(t, join(examples, 'node_modules', anvil, 'bin', 'anvil'), [
    '--port',
    String(base + 8),
  ])
  const [, key] = await ethereum.waitForOutput(/\(0\) (0x\w{64})[\s\S]*Listening on/)
  const relay = (...args: string[]) => {
    const options = [...node, '--rpc', `http://127.0.0.1:${base + 8}`, '--namespace', 'counter', ...args]
    // With and without its prefix.
    const env = { PRIVATE_KEY: args.includes('--inbox') ? key.slice(2) : key }
    return run(process.execPath, ['relayer.mjs', ...options], examples, env).stdout
  }
  const deployed = relay(...genesis)
  assert.match(deployed, /^messages in the inbox: 1$/m)
  send('add 6')
  assert.match(relay('--inbox', /0x\w{40}/.exec(deployed)?.[0] ?? ''), /^messages in the inbox: 2$/m)

  const chat = spawn(t, process.execPath, ['chat.ts', ...node, '--name', 'ann', '--from', '1'], {
    cwd: examples,
  })
  chat.process.stdin?.write('hello\n')
  await chat.waitForOutput(/ann: hello$/m)
})

const program = `
import { Client, type Connection, type Replica, replicate, type SqliteDatabase, trustGenesis, verifyProof } from 'diseq'
import type { Client as SameClient } from 'diseq/client'
import { LightClient } from 'diseq/light'
import { startNetwork } from 'diseq/testing'
import { type Trust, verifyFinality } from 'diseq/verify'

export function start<Result>(diseq: Connection, db: SqliteDatabase, apply: () => Result): Replica<Result> {
  // @ts-expect-error
  replicate(diseq, db, { namespaces: [], apply: async () => 1 }).close()
  replicate(diseq, db, { namespaces: [], apply: () => JSON.parse('1') }).close()
  return replicate(diseq, db, { namespaces: [], apply })
}

export async function show(trust: Trust, proof: string): Promise<void> {
  const client: SameClient = new Client({ nodes: ['http://127.0.0.1:8080'] })
  const block = await client.block(1)
  for (const { data } of block?.messages ?? []) {
    new Blob([data])
    await fetch('http://127.0.0.1', { method: 'POST', body: data })
  }
  const verdict = verifyFinality({ trust, proof })
  if (verdict.ok) new Blob([verdict.message.data])
  console.log(verifyProof, trustGenesis, LightClient, (await startNetwork()).nodes)
}
`

test('browser entry points import nothing bundled, and programs compile with TypeScript 5.4 to 7', {
  skip,
  timeout: 600_000,
}, () => {
  for (const room of ['client', 'proofs'])
    for (const file of globSync('**/*.*', { cwd: join(shipped, 'dist', room) }))
      assert.doesNotMatch(
        readFileSync(join(shipped, 'dist', room, file), 'utf8'),
        /bundled\//,
        `browsers run ${room}/${file}`,
      )
  // The program is CommonJS, and \`module: node16\` makes it call \`require\`.
  writeFileSync(join(app, 'main.ts'), program)
  const versions = ['5.4', '5.9', '7']
  const compilers = versions.map((version) => `typescript-${version}@npm:typescript@${version}`)
  run('npm', ['install', '--no-audit', '--no-fund', ...compilers], app)
  for (const version of versions)
    for (const [module, resolution] of [
      ['node16', 'node16'],
      ['esnext', 'bundler'],
      ['commonjs', 'node'],
    ] as const) {
      // TypeScript 7 no longer has the resolution `node`.
      if (version === '7' && resolution === 'node') continue
      const compiler = join(app, 'node_modules', `typescript-${version}`, 'bin', 'tsc')
      const target = ['--strict', '--target', 'es2022', '--lib', 'es2022,dom,dom.iterable', '--outDir', 'out']
      // Checks our declarations, but not those of the compiler.
      target.push('--skipDefaultLibCheck')
      const modules = ['--module', module, '--moduleResolution', resolution]
      run(process.execPath, [compiler, ...target, ...modules, 'main.ts'], app)
      if (module !== 'esnext') run(process.execPath, ['out/main.js'], app)
    }
})

function run(command: string, args: readonly string[], cwd: string, env = {}) {
  const result = spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, ...env } })
  assert.equal(result.status, 0, `${command} ${args.join(' ')}\n${result.stdout}\n${result.stderr}`)
  return result
}

function reasonToSkip(): string | false {
  const ping = spawnSync('npm', ['ping', '--fetch-retries=0', '--fetch-timeout=10000'], { cwd: scratch })
  return ping.status === 0 ? false : 'the package registry is out of reach'
}
