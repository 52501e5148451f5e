// Both packed packages on each platform of platforms/table.ts: a program starts once, and applies each message of a backlog
// once. Needs Linux and the package registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { startNetwork } from '../../src/client/testing/index.ts'
import { defer, tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { toolsOf } from './manifest.mjs'
import { expectedReport, libraries, writePrograms } from './platforms/programs.ts'
import { platforms } from './platforms/table.ts'

const app = tempDir()
const env = {
  ...childEnvironment,
  PATH: [dirname(process.execPath), join(app, 'node_modules', '.bin'), process.env.PATH].join(delimiter),
  NODE_OPTIONS: undefined,
  NODE_TEST_CONTEXT: undefined,
  TARBALL: join(app, `diseq-${manifest.version}.tgz`),
  CLIENT_TARBALL: join(app, `diseq-client-${manifest.version}.tgz`),
  SODIUM: `sodium-native@${manifest.dependencies['sodium-native']}`,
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
  for (const library of libraries) {
    writePrograms(app, library, network)
    for (const { title, signatures, scripts } of platforms)
      for (const script of scripts)
        await t.test(`${library}, ${title}: ${script}`, async (t) => {
          const report = join(tempDir(t), 'report.txt')
          await shell(t, script, { OUT: tempDir(t), REPORT: report })
          assert.equal(readFileSync(report, 'utf8'), expectedReport(signatures))
        })
  }
})

async function install(t: TestContext): Promise<void> {
  const allowScripts = { bun: true, deno: true }
  writeFileSync(join(app, 'package.json'), JSON.stringify({ private: true, type: 'module', allowScripts }))
  const tools = toolsOf.platforms.npm.join(' ')
  await shell(t, 'npm pack --silent "$ROOT" && npm run --silent --prefix "$ROOT" pack:client', {
    ROOT: join(import.meta.dirname, '../..'),
  })
  await shell(t, `npm install --no-audit --no-fund --prefer-offline "$TARBALL" "$CLIENT_TARBALL" ${tools}`)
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
