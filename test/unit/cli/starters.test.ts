import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { outlivesTerminal, startersOf } from '../../../src/cli/starters.ts'

/** Processes by id: the id of the parent, and the command. */
type Processes = Readonly<Record<number, readonly [number, string]>>

const startersIn = (processes: Processes) =>
  startersOf(2, (id) => {
    const [parent, command] = processes[id] ?? []
    return parent === undefined || command === undefined ? undefined : { parent, command }
  })

test('a program depends on the package runner above it and on all that stands between them', () => {
  assert.deepEqual(
    startersIn({ 2: [3, 'sh -c diseq devnet'], 3: [4, 'npm exec diseq devnet'], 4: [1, 'bash'] }),
    [2, 3],
  )
  assert.deepEqual(startersIn({ 2: [3, 'node /usr/lib/node_modules/npm/bin/npx-cli.js diseq'] }), [2])
  assert.deepEqual(startersIn({ 2: [1, 'yarn start'] }), [2])
})

test('a program that a shell started, or whose starter has gone already, depends on nobody', () => {
  assert.deepEqual(startersIn({ 2: [3, 'bash'], 3: [1, 'sshd'] }), [])
  assert.deepEqual(startersIn({ 2: [3, 'sh /home/npm/up.sh'], 3: [1, '/sbin/init'] }), [])
  assert.deepEqual(startersIn({}), [])
})

test('nohup is known by what shells note of it', () => {
  assert.equal(outlivesTerminal({ _: '/usr/bin/nohup' }), true)
  assert.equal(outlivesTerminal({ _: 'nohup' }), true)
})

test('an option that npm kept for itself is explained, before anything is installed or started', () => {
  const script = fileURLToPath(new URL('../../../scripts/run.mjs', import.meta.url))
  const { status, stderr } = spawnSync(process.execPath, [script, 'start', '9000'], { encoding: 'utf8' })
  assert.equal(status, 2)
  assert.match(stderr, /passed on only "9000"; put -- before all options: npm start -- --/)
})

test('npm start does not count as abandoned on a system without /proc or ps', () => {
  const program = `
    import { isAbandoned } from ${JSON.stringify(new URL('../../../src/cli/starters.ts', import.meta.url).href)}
    import tty from 'node:tty'
    import { syncBuiltinESMExports } from 'node:module'
    tty.isatty = () => true
    syncBuiltinESMExports()
    Object.defineProperty(process, 'platform', { value: 'win32' })
    console.log(isAbandoned({ npm_lifecycle_event: 'start' }))`
  const options = { env: { PATH: '/nonexistent' }, encoding: 'utf8' } as const
  assert.equal(execFileSync(process.execPath, ['--input-type=module', '-e', program], options), 'false\n')
})
