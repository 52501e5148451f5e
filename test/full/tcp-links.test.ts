// The links of `bench:compare --bandwidth`. A busy machine only adds time, so the test has lower bounds.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { TcpLinks } from '../../bench/compare/tcp-links.ts'
import { runProgram } from '../support/spawn.ts'

const program = fileURLToPath(new URL('../support/programs/over-links.ts', import.meta.url))
const needs = 'command -v cc ss && unshare --net --map-root-user ip tuntap add mode tun'
const skip = spawnSync('sh', ['-c', needs]).status !== 0 && 'needs cc, iproute2 and a network namespace'

test('the links delay, have a congestion window, and share the uplink of a process', { skip }, async (t) => {
  const { code, out, err } = await runProgram(t, process.execPath, [program])
  assert.equal(code, 0, err)
  t.diagnostic(out.trim())
  const { byte, slowStart, shared } = JSON.parse(out)
  assert.ok(byte >= 100, 'one round trip')
  assert.ok(slowStart >= 400, '139 segments need windows of 10, 20, 40 and 80')
  assert.ok(shared >= 400, '400 kB at 8 Mbit/s')
})

test('the links refuse to change the routes of the machine', async () => {
  await assert.rejects(TcpLinks.open({ delay: 1, bandwidth: 1, tcp: 'cubic' }), /namespace of their own/)
})
