// Checks `names` against the system's resolver, in a mount and a network namespace of its own. Prints "done" when it has
// nothing left to do, while lookups are still waiting for silent name servers.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { names } from '../../../src/node/dns/index.ts'
import { startNameServer } from '../name-server.ts'
import { waitFor } from '../wait.ts'

function replaceFile(name: string, text: string): void {
  const own = join(process.argv[2] ?? '', name)
  writeFileSync(own, text)
  execFileSync('mount', ['--bind', own, `/etc/${name}`])
}

async function addressOf(name: string): Promise<unknown> {
  await names.resolve(name)
  return promisify(names.lookup)(name, {})
}

const untilResolved = (name: string) => waitFor(`${name} resolves`, () => addressOf(name))
const children = () => readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim()

execFileSync('ip', ['link', 'set', 'lo', 'up'])
const records = { 'anna.corp.test': '192.0.2.1', 'ben.corp.test': '192.0.2.2', 'carl.corp.test': '192.0.2.3' }
const first = await startNameServer('127.0.0.2', records)
const second = await startNameServer('127.0.0.3', records)
const resolver = 'search corp.test\nnameserver 127.0.0.2\nnameserver 127.0.0.3\n'
replaceFile('resolv.conf', resolver)
// Other modules, such as systemd-resolved's, would ask a daemon outside the namespace.
if (existsSync('/etc/nsswitch.conf')) replaceFile('nsswitch.conf', 'hosts: files dns\n')
replaceFile('hosts', '192.0.2.9 listed\n')

assert.equal(await untilResolved('anna'), '192.0.2.1')
await assert.rejects(addressOf('typo'), { message: 'its DNS name does not resolve' })

// A child that was killed is replaced.
assert.match(children(), /^\d+$/)
process.kill(Number(children()), 'SIGKILL')
assert.equal(await untilResolved('ben'), '192.0.2.2')

// Each lookup now takes 5 s.
first.state = 'silent'
assert.equal(await untilResolved('carl'), '192.0.2.3')

// Each lookup now takes at least five minutes.
second.state = 'silent'
writeFileSync('/etc/resolv.conf', `${resolver}options timeout:30 attempts:5\n`)
const failures = Array.from({ length: 8 }, (_, at) => assert.rejects(addressOf(`peer${at}`), /name servers/))
assert.equal(await addressOf('listed'), '192.0.2.9')
assert.equal(await addressOf('anna'), '192.0.2.1')
await Promise.all(failures)
console.log('done')
