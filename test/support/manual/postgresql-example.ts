// Prepares a reader's machine for an example that uses PostgreSQL. Needs the package registry, for the driver.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, symlinkSync, unlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { defer, tempDir } from '../scope.ts'
import { childEnvironment, runProgram } from '../spawn.ts'
import type { Machine } from './machine.ts'
import { root } from './steps.ts'

const drivers = tempDir()

/** Copies a folder of `examples` to the machine, where it finds the driver. */
export async function installExample(t: TestContext, reader: Machine, name: string): Promise<void> {
  const { folder } = reader
  // The manual's machines have no real npm, and the checkout must not get the driver.
  await run(
    t,
    'npm',
    ['install', '--prefix', drivers, '--no-audit', '--no-fund', 'pg@8', '@types/pg@8'],
    drivers,
  )
  for (const each of ['pg', '@types'])
    symlinkSync(join(drivers, 'node_modules', each), join(folder, 'node_modules', each))
  unlinkSync(join(folder, 'examples'))
  mkdirSync(join(folder, 'examples', name), { recursive: true })
  for (const file of globSync(`examples/${name}/*.{ts,py}`, { cwd: root }))
    reader.write(file, readFileSync(join(root, file), 'utf8'))
  reader.write('examples/package.json', '{"type":"module"}')
}

export async function checkTypes(t: TestContext, { folder }: Machine, ...files: string[]): Promise<void> {
  const options = '--noEmit --strict --skipLibCheck --module nodenext --allowImportingTsExtensions'
  await run(t, join(root, 'node_modules/.bin/tsc'), [...options.split(' '), ...files], folder)
}

/** Creates a database, and resolves with a function that queries it. */
export async function aDatabase(t: TestContext, database: string) {
  await run(t, 'createdb', [database], drivers)
  const { Client } = createRequire(join(drivers, 'package.json'))('pg')
  const { PGHOST: host, PGPORT: port, PGUSER: user } = childEnvironment
  const client = new Client({ host, port, user, database })
  await client.connect()
  defer(t, () => client.end())
  return async (sql: string, values?: unknown[]) => (await client.query(sql, values)).rows
}

export async function run(
  t: TestContext,
  command: string,
  args: readonly string[],
  cwd: string,
): Promise<void> {
  const { code, out, err } = await runProgram(t, command, args, { cwd })
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${out}\n${err}`)
}

export function lacksRegistry(): string | false {
  const ping = spawnSync('npm', ['ping', '--fetch-retries=0', '--fetch-timeout=10000'], { cwd: drivers })
  return ping.status !== 0 && 'the package registry is out of reach'
}
