// What users get: the packed packages `diseq` and `diseq-client`, installed outside the checkout. Needs the package registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { startNetwork } from '../../src/client/testing/index.ts'
import { expectedReport, importing, writePrograms } from '../compat/platforms/programs.ts'
import { waitForReady } from '../support/cluster.ts'
import { freePorts } from '../support/free-ports.ts'
import { stepsOf } from '../support/manual/steps.ts'
import { lacksPython } from '../support/python.ts'
import { defer, tempDir } from '../support/scope.ts'
import { runProgram, spawn } from '../support/spawn.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const scratch = tempDir()
/** A project that has installed `diseq`. */
const app = tempDir()
const shipped = join(app, 'node_modules', 'diseq')
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))
const { version: ownVersion, dependencies } = readJson(root, 'package.json')
const archive = join(scratch, `diseq-${ownVersion}.tgz`)
/** A project that has installed only `diseq-client`. */
const clientApp = tempDir()
const shippedClient = join(clientApp, 'node_modules', 'diseq-client')
const clientArchive = join(scratch, `diseq-client-${ownVersion}.tgz`)

const skip = reasonToSkip()

before(() => {
  if (skip) return
  const { mtimeMs } = statSync(join(root, 'package.json'))
  run('npm', ['pack', '--pack-destination', scratch], root)
  run('npm', ['run', 'pack:client', '--', '--pack-destination', scratch], root)
  assert.equal(statSync(join(root, 'package.json')).mtimeMs, mtimeMs, 'packing leaves the manifest alone')
  // As `npm init` writes it.
  writeFileSync(
    join(app, 'package.json'),
    '{"name":"app","version":"1.0.0","private":true,"type":"commonjs"}',
  )
  run('npm', ['install', '--no-audit', '--no-fund', archive], app)
  installClient(clientApp)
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
  const inCode = packagesBundledIn(dist)
  assert.ok(inCode.length > 100)
  for (const id of [...idsOf(root), ...inCode]) assert.ok(ids.has(id), `the SBOM has ${id}`)
  for (const id of ids.difference(new Set(idsOf(shipped))))
    assert.match(licenceOf(id, dist), /as.is/i, `${id} has a licence text, down to its disclaimer`)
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

test('diseq-client installs as one package of under 5 MB, with no install script or native code', {
  skip,
}, () => {
  const installed = readJson(clientApp, 'node_modules', '.package-lock.json').packages
  assert.deepEqual(Object.keys(installed), ['node_modules/diseq-client'])
  const { scripts, bin } = readJson(shippedClient, 'package.json')
  assert.deepEqual([scripts, bin], [undefined, undefined])
  const paths = readdirSync(shippedClient, { recursive: true, encoding: 'utf8' })
  assert.deepEqual(
    paths.filter((path) => /\.(node|gyp)$|^dist\/(node|cli|client\/testing)$/.test(path)),
    [],
  )
  // As on a file system with blocks of 4 KiB.
  const blocks = paths.map((path) => Math.ceil(statSync(join(shippedClient, path)).size / 4096))
  const sizeBytes = 4096 * blocks.reduce((sum, count) => sum + count)
  assert.ok(sizeBytes < 5e6, `${sizeBytes} bytes`)
})

test('diseq-client has the licence and an SBOM entry of each library that it bundles', { skip }, () => {
  const dist = join(shippedClient, 'dist')
  const bundled = packagesBundledIn(dist)
  assert.deepEqual(
    bundled,
    ['@noble/curves', '@noble/hashes'].map((name) => `${name} ${dependencies[name]}`),
  )
  const { metadata, components } = readJson(dist, 'sbom.cdx.json')
  assert.equal(metadata.component.purl, `pkg:generic/diseq-client@${ownVersion}`)
  assert.deepEqual(
    components.map(({ name, version }: Record<string, string>) => `${name} ${version}`),
    bundled,
  )
  for (const id of bundled) assert.match(licenceOf(id, dist), /as.is/i, id)
  assert.equal(
    readFileSync(join(shippedClient, 'LICENSE'), 'utf8'),
    readFileSync(join(root, 'LICENSE'), 'utf8'),
  )
})

test('diseq-client exports the names of diseq, except diseq/testing, for import and require', {
  skip,
}, () => {
  const entries = ['', '/client', '/light', '/verify', '/sealed', '/ethereum', '/tls']
  const namesIn = (project: string, name: string, ...flags: string[]) => {
    const load = flags.includes('--input-type=module') ? 'await import' : 'require'
    const lists = entries.map((entry) => `Object.keys(${load}('${name}${entry}')).sort()`)
    return JSON.parse(
      run(process.execPath, [...flags, '-e', `console.log(JSON.stringify([${lists}]))`], project).stdout,
    )
  }
  const names = namesIn(app, 'diseq', '--input-type=module')
  assert.ok(names[0].includes('connect'))
  // Without `require` of ES modules, as in Jest, a program gets the CommonJS copy.
  for (const flags of [
    ['--input-type=module'],
    ['--input-type=commonjs'],
    ['--input-type=commonjs', '--no-require-module'],
  ])
    assert.deepEqual(namesIn(clientApp, 'diseq-client', ...flags), names, flags.join(' '))

  const pathsOf = (folder: string) => Object.keys(readJson(folder, 'package.json').exports)
  assert.deepEqual(
    pathsOf(shippedClient),
    pathsOf(shipped).filter((path) => path !== './testing'),
  )
  const load = createRequire(join(clientApp, 'main.js'))
  assert.deepEqual(
    load('diseq-client/contracts/OrderedInbox.json'),
    readJson(root, 'contracts', 'OrderedInbox.json'),
  )
})

test('programs run with diseq-client after changing only their imports', { skip }, async (t) => {
  const network = await startNetwork()
  defer(t, () => network.stop())
  /** Returns what a program prints, which must include no warning. */
  const node = async (cwd: string, args: string[], env = {}) => {
    const { code, out, err } = await runProgram(t, process.execPath, args, { cwd, env })
    assert.deepEqual({ code, err }, { code: 0, err: '' })
    return out
  }

  await t.test("the README's program sends and reads with each package", async () => {
    const step = stepsOf('README.md', 'TypeScript').find(({ kind }) => kind === 'file')
    assert(step?.kind === 'file')
    const text = step.text
      .replace(/(?<=nodes = )\[.*\]/, JSON.stringify(network.nodes))
      .replace(/(?<=genesisFile: )'.*?'/, JSON.stringify(network.genesisFile))
    writeFileSync(join(app, 'hello.mts'), text)
    writeFileSync(join(clientApp, 'hello.mts'), importing('diseq-client', text))
    const first = await node(app, ['hello.mts'])
    assert.match(first, /^.*hello from TypeScript.*\n$/)
    const both = await node(clientApp, ['hello.mts'])
    assert.ok(both.startsWith(first))
    assert.match(both.slice(first.length), /^.*hello from TypeScript.*\n$/)
  })

  const reportOf = async (project: string) => {
    writePrograms(project, 'diseq-client', network)
    const report = join(tempDir(t), 'report.txt')
    await node(project, ['program.js'], { REPORT: report })
    return readFileSync(report, 'utf8')
  }
  await t.test('by itself, it verifies signatures with OpenSSL and threads', async () => {
    assert.equal(await reportOf(clientApp), expectedReport('OpenSSL, threads'))
  })

  await t.test('with sodium-native, it verifies them with libsodium and threads', async () => {
    const project = tempDir(t)
    installClient(project, `sodium-native@${dependencies['sodium-native']}`)
    assert.equal(await reportOf(project), expectedReport('libsodium, threads'))
  })

  await t.test('in a browser bundle, it verifies them with the portable code', async () => {
    writePrograms(clientApp, 'diseq-client', network)
    buildSync({ absWorkingDir: clientApp, entryPoints: ['page.js'], bundle: true, outfile: 'out/page.js' })
    assert.equal(await node(clientApp, ['as-browser.mjs', 'out/page.js']), expectedReport('JavaScript'))
  })
})

test('a page that imports diseq-client/verify is about as small as with diseq/verify', { skip }, () => {
  const sizeIn = (resolveDir: string, name: string) => {
    const stdin = { resolveDir, contents: `export * from '${name}/verify'` }
    return (
      buildSync({ stdin, bundle: true, minify: true, format: 'esm', write: false }).outputFiles[0]?.contents
        .length ?? 0
    )
  }
  const [whole, client] = [sizeIn(app, 'diseq'), sizeIn(clientApp, 'diseq-client')]
  assert.ok(client > 0 && client < 1.1 * whole, `${client} bytes against ${whole}`)
})

const program = `
import { Client, type Connection, connect, type Replica, replicate, type SqliteDatabase, trustGenesis, verifyProof } from 'diseq'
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
  const network = await startNetwork()
  console.log(verifyProof, trustGenesis, LightClient, await connect({ nodes: network.nodes, trust: network.trust }))
}
`

test('browser entry points import nothing bundled, and programs for both packages compile with TypeScript 5.4 to 7', {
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
  // This one uses both packages, as a project does that has `diseq` only for its tests.
  writeFileSync(join(app, 'client.ts'), importing('diseq-client', program))
  const versions = ['5.4', '5.9', '7']
  const compilers = versions.map((version) => `typescript-${version}@npm:typescript@${version}`)
  run('npm', ['install', '--no-audit', '--no-fund', clientArchive, ...compilers], app)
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
      run(process.execPath, [compiler, ...target, ...modules, 'main.ts', 'client.ts'], app)
      if (module !== 'esnext') run(process.execPath, ['--require', './out/client.js', 'out/main.js'], app)
    }

  // The types of every entry point need no other package.
  const entries = Object.keys(readJson(shippedClient, 'package.json').typesVersions['*'])
  const lines = entries.map((entry) => `export * as ${entry} from 'diseq-client/${entry}'`)
  writeFileSync(join(clientApp, 'entries.ts'), [`export * from 'diseq-client'`, ...lines].join('\n'))
  const compiler = join(app, 'node_modules', 'typescript-7', 'bin', 'tsc')
  run(process.execPath, [compiler, '--strict', '--noEmit', '--module', 'nodenext', 'entries.ts'], clientApp)
})

function installClient(project: string, ...others: string[]): void {
  writeFileSync(join(project, 'package.json'), '{"private":true,"type":"module"}')
  run('npm', ['install', '--no-audit', '--no-fund', clientArchive, ...others], project)
}

/** The name and version of each package that has code in `dist`. esbuild names the source of each piece in a comment. */
function packagesBundledIn(dist: string): string[] {
  const folders = globSync('**/*.js', { cwd: dist }).flatMap(
    (path) =>
      readFileSync(join(dist, path), 'utf8').match(/(?<=^\/\/ )\S*node_modules\/(@[^/]+\/)?[^/]+/gm) ?? [],
  )
  const packages = [...new Set(folders)].map((folder) => readJson(root, folder, 'package.json'))
  return packages.map(({ name, version }) => `${name} ${version}`).sort()
}

/** The licence text that `dist` has for a package, by its name and version. */
function licenceOf(id: string, dist: string): string {
  const entries = readFileSync(join(dist, 'bundled', 'LICENSES.txt'), 'utf8').split(
    `\n\n${'-'.repeat(80)}\n\n`,
  )
  const own = entries.find((entry) => entry.startsWith(`${id} (`)) ?? ''
  const standard = /under the (\S+) licence, whose text is at the end/.exec(own)?.[1]
  return standard === undefined ? own : (entries.find((entry) => entry.startsWith(`${standard}\n`)) ?? '')
}

function run(command: string, args: readonly string[], cwd: string, env = {}) {
  const result = spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, ...env } })
  assert.equal(result.status, 0, `${command} ${args.join(' ')}\n${result.stdout}\n${result.stderr}`)
  return result
}

function reasonToSkip(): string | false {
  const ping = spawnSync('npm', ['ping', '--fetch-retries=0', '--fetch-timeout=10000'], { cwd: scratch })
  return ping.status === 0 ? false : 'the package registry is out of reach'
}
