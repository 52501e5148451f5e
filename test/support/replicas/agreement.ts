// Sends seeded random messages through a real node, and compares the databases that several runtimes build from them.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import type { TestContext } from 'node:test'
import { connect, type MessageInput, senderOfSeed } from '../../../src/index.ts'
import { startNetwork } from '../../../src/client/testing/index.ts'
import vectors from '../../vectors/message-json.json' with { type: 'json' }
import { fc } from '../fast-check.ts'
import { pythonFolder } from '../python.ts'
import { defer, tempDir } from '../scope.ts'
import { testSeed } from '../seed.ts'
import { childEnvironment, runProgram } from '../spawn.ts'

/** `driver` is the path of better-sqlite3. */
type Runtime = readonly [interpreter: string, program: 'replica.mjs' | 'replica.py', driver?: string]

const texts = vectors.texts.map(({ text }) => text)
const part = fc.oneof(
  fc.constantFrom(...texts),
  fc.json({ stringUnit: 'binary', maxDepth: 2 }),
  fc.oneof(fc.nat(100), fc.maxSafeInteger(), fc.double()).map(String),
  fc.stringMatching(/^-?[1-9]\d{0,16}(\.\d{1,25})?(e-?\d)?$/),
)
const member = fc
  .tuple(fc.constantFrom('a', '2', '10', '', '__proto__'), part)
  .map(([key, value]) => `"${key}":${value}`)
const whole = fc.oneof(
  part,
  fc.array(member, { maxLength: 4 }).map((members) => `{${members.join()}}`),
)
const damaged = fc.tuple(whole, fc.nat(), fc.nat(255)).map(([text, at, byte]) => {
  const bytes = Buffer.from(text)
  bytes[at % bytes.length] = byte
  return bytes
})

export async function assertAgreement(
  t: TestContext,
  count: number,
  runtimes: readonly Runtime[],
): Promise<void> {
  const network = await startNetwork()
  defer(t, () => network.stop())
  const { nodes, genesisFile } = network
  await using diseq = await connect({ nodes, genesisFile, sender: senderOfSeed(new Uint8Array(32)) })
  const random = await fc.sample(fc.oneof(whole, whole, damaged, fc.uint8Array()), {
    seed: testSeed,
    numRuns: count,
  })
  const messages: MessageInput[] = []
  for (const [at, data] of [
    ...texts,
    '\ufeffa',
    '\ufffea',
    `${'['.repeat(5_000)}${']'.repeat(5_000)}`,
    ...random,
  ].entries()) {
    const message = { namespace: at % 7 === 0 ? 'app/\0é' : 'app', data, timestamp: at }
    messages.push(at % 10 === 0 || data.length === 0 ? await diseq.sign(message) : message)
  }
  const { height } = await diseq.send({ namespace: 'app', data: 'first' }, { wait: 'final' })
  await diseq.sendMany(messages, { wait: 'final' })
  await diseq.send({ namespace: 'app', data: 'audit' }, { wait: 'final' })

  const env = {
    ...childEnvironment,
    NODE_OPTIONS: '',
    PYTHONPATH: pythonFolder,
    PYTHONDONTWRITEBYTECODE: '1',
  }
  let expected: unknown[] | undefined
  for (const [interpreter, program, driver] of runtimes)
    await t.test([interpreter, driver].join(' '), async (t) => {
      const file = join(tempDir(t), 'app.sqlite')
      const args = [join(import.meta.dirname, program), String(nodes[0]), genesisFile, file, String(height)]
      const { code, err } = await runProgram(t, interpreter, driver ? [...args, driver] : args, { env })
      assert.equal(code, 0, err)
      using db = new Database(file, { readBigInts: true })
      const tables = ['diseq_outcomes', 'messages', 'leaves', 'orders'].map((name) =>
        db.prepare(`SELECT * FROM ${name}`).all(),
      )
      assert.equal(tables[0]?.length, messages.length + 2)
      const rows = tables.flat()
      expected ??= rows
      for (const [at, row] of rows.entries()) assert.deepEqual(row, expected[at])
      assert.equal(rows.length, expected.length)
    })
}
