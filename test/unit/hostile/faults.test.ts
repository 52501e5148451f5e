// The checks that a fault makes of its node catch errors that are planted in the node's log and replies.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { homePaths } from '../../../src/state/home/home.ts'
import { Faults } from '../../hostile/faults.ts'
import { tempDir } from '../../support/scope.ts'

const nothing = async () => {}
const stack = '\n    at write (file:///main.js:1:2)'
const corruption = { kind: 'corrupt-database', file: 'log', places: [0] }

function perform(fault: object, node: object): Promise<void> {
  const actions = { start: nothing, stop: nothing, kill: nothing, freeDisk: nothing, setClock: nothing }
  const parts = {
    testbed: { nodes: [{ name: 'node', ...actions, ...node }], missing: new Map() },
    load: { settled: nothing, waiveMessagesOf: nothing },
    finals: { update: nothing },
    watch: { mayEnd: new Set(), poll: nothing },
    note: nothing,
  }
  return new Faults(parts as never).perform({ atMs: 0, forMs: 0, nodes: [0], ...fault } as never)
}

function aHome(t: TestContext, content = 'data'): string {
  const home = tempDir(t)
  const { database } = homePaths(home)
  mkdirSync(database)
  writeFileSync(join(database, '1.log'), content)
  return home
}

test('a full disk and a corrupted database catch an exit without its reason, or with a stack', async (t) => {
  for (const [fault, reason] of [
    [{ kind: 'full-disk' }, 'the disk is full'],
    [corruption, 'the database is corrupted'],
  ] as const) {
    const exitWith = (log: string) => perform(fault, { home: aHome(t), logOfLastRun: () => log })
    await exitWith(reason)
    await assert.rejects(exitWith(''), /ended, and not with/)
    await assert.rejects(exitWith(reason + stack), /ended with a stack/)
  }
})

test('a corruption catches a stack from diseq check, and does not count if it changes nothing', async (t) => {
  const corrupt = (home: string, output: string) =>
    perform(corruption, { home, isRunning: true, diseq: async () => ({ code: 1, output }) })
  await corrupt(aHome(t), 'damaged')
  await assert.rejects(corrupt(aHome(t), `damaged${stack}`), /shows a stack/)
  await assert.rejects(corrupt(aHome(t, ''), 'damaged'), /nothing to corrupt/)
})

test('a restart catches a node that does not get ready, and a clock fault a clock that does not jump', async (t) => {
  // Every wait times out after one attempt.
  let hours = 0
  t.mock.method(performance, 'now', () => 3_600_000 * hours++)
  const replying = (status: number) => ({
    get: async () => ({ status, headers: new Headers({ date: new Date().toUTCString() }) }),
  })
  await perform({ kind: 'restart' }, replying(200))
  await assert.rejects(perform({ kind: 'restart' }, replying(503)), /ready after its restart/)
  await perform({ kind: 'clock', offsetMs: 0 }, replying(200))
  await assert.rejects(perform({ kind: 'clock', offsetMs: 60_000 }, replying(200)), /60000 ms off/)
})
