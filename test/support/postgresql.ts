// A real PostgreSQL server from Debian's package, with a cluster of its own that ends with the test.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chownSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { defer, type TestScope } from './scope.ts'
import { runProgram, spawn } from './spawn.ts'

const programs = globSync('/usr/lib/postgresql/*/bin/initdb').map(dirname).sort().at(-1)

/** The reason to skip a test that needs the server; false if there is none. */
export const lacksPostgresql = programs === undefined && "Debian's package postgresql is not installed"

/** Resolves with the variables by which clients find the server. It listens only on a Unix socket. */
export async function startPostgresql(scope: TestScope): Promise<Record<string, string>> {
  // TMPDIR may be closed to the server's user, or too long for a socket's path.
  const folder = mkdtempSync('/tmp/diseq-test-')
  defer(scope, () => rmSync(folder, { recursive: true, force: true }))
  // The server refuses to run as root.
  const idOf = (flag: string) => Number(execFileSync('id', [flag, 'postgres']))
  const user = process.getuid?.() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  const options = { ...user, cwd: folder, env: { LC_ALL: 'C' } }
  const settings = ['--username=test', '--auth=trust', '--encoding=UTF8', '--no-sync']
  const { code, err } = await runProgram(
    scope,
    join(programs ?? '', 'initdb'),
    [...settings, 'data'],
    options,
  )
  assert.equal(code, 0, err)
  const args = ['-D', 'data', '-k', folder, '-c', 'listen_addresses=', '-c', 'fsync=off']
  const server = spawn(scope, join(programs ?? '', 'postgres'), args, options)
  // SIGTERM would wait for the clients.
  defer(scope, () => server.stop('SIGINT'))
  await server.waitForOutput(/ready to accept connections/)
  return { PGHOST: folder, PGPORT: '5432', PGUSER: 'test' }
}
