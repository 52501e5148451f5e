// The packed package on each platform of platforms/table.ts: a program starts once, and applies each message of a backlog
// once. Needs Linux and the package registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { transformSync } from 'esbuild'
import { startNetwork } from '../../src/client/testing/index.ts'
import { defer, tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import strict from '../vectors/ed25519-strict.json' with { type: 'json' }
import { toolsOf } from './manifest.mjs'
import { platforms } from './platforms/table.ts'

/** Long enough to start the helper threads. */
const backlogLength = 600
const app = tempDir()
const tarball = join(app, 'diseq.tgz')
const env = {
  ...childEnvironment,
  PATH: [dirname(process.execPath), join(app, 'node_modules', '.bin'), process.env.PATH].join(delimiter),
  NODE_OPTIONS: undefined,
  NODE_TEST_CONTEXT: undefined,
  TARBALL: tarball,
  DO_NOT_TRACK: '1',
  DENO_NO_UPDATE_CHECK: '1',
  YARN_ENABLE_TELEMETRY: '0',
  YARN_ENABLE_IMMUTABLE_INSTALLS: '0',
  YARN_GLOBAL_FOLDER: join(tempDir(), 'with spaces'),
  YARN_NPM_REGISTRY_SERVER: spawnSync('npm', ['config', 'get', 'registry'], {
    encoding: 'utf8',
  }).stdout?.trim(),
}

test('the library runs on every platform', { skip: reasonToSkip() }, async (t) => {
  await install(t)
  const network = await startNetwork()
  defer(t, () => network.stop())
  const genesis = readFileSync(network.genesisFile, 'utf8')
  writePrograms({ nodes: network.nodes, genesis, backlogLength, vectors: strict.vectors })

  const applied = Array.from({ length: backlogLength }, (_, index) => `applied ${index}`)
  for (const { title, signatures, scripts } of platforms)
    for (const script of scripts)
      await t.test(`${title}: ${script}`, async (t) => {
        const report = join(tempDir(t), 'report.txt')
        await shell(t, script, { OUT: tempDir(t), REPORT: report })
        const used = availableParallelism() > 1 ? signatures : signatures.replace(', threads', '')
        assert.deepEqual(readFileSync(report, 'utf8').split('\n'), ['started', ...applied, used, ''])
      })
})

async function install(t: TestContext): Promise<void> {
  const allowScripts = { bun: true, deno: true }
  writeFileSync(join(app, 'package.json'), JSON.stringify({ private: true, type: 'module', allowScripts }))
  const tools = toolsOf.platforms.npm.join(' ')
  await shell(t, 'npm pack --silent "$ROOT" && mv diseq-*.tgz "$TARBALL"', {
    ROOT: join(import.meta.dirname, '../..'),
  })
  await shell(t, `npm install --no-audit --no-fund --prefer-offline "$TARBALL" ${tools}`)
}

/** Copies the programs into the project, with their settings and their CommonJS versions. */
function writePrograms(settings: object): void {
  cpSync(join(import.meta.dirname, 'platforms', 'app'), app, { recursive: true })
  const constants = Object.entries(settings).map(
    ([name, value]) => `export const ${name} = ${JSON.stringify(value)}`,
  )
  writeFileSync(join(app, 'settings.js'), constants.join('\n'))
  mkdirSync(join(app, 'require'))
  writeFileSync(join(app, 'require', 'package.json'), '{"type":"commonjs"}')
  for (const name of readdirSync(app).filter((each) => each.endsWith('.js'))) {
    const { code } = transformSync(readFileSync(join(app, name), 'utf8'), { format: 'cjs' })
    writeFileSync(join(app, 'require', name), code)
  }
}

async function shell(t: TestContext, script: string, variables = {}): Promise<void> {
  const options = { cwd: app, env: { ...env, ...variables }, timeout: 600_000 }
  const { code, out, err } = await runProgram(t, 'bash', ['-c', script], options)
  assert.equal(code, 0, `${script}\n${out}\n${err}`)
}

function reasonToSkip(): string | false {
  if (process.platform !== 'linux') return 'the programs read /proc'
  const ping = spawnSync('npm', ['ping', '--fetch-retries=0', '--fetch-timeout=10000'], { cwd: app })
  return ping.status === 0 ? false : 'the package registry is out of reach'
}
