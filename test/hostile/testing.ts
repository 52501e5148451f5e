// A hostile run as a test. A failure prints the events, and the command that repeats the run.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { runProgram } from '../support/spawn.ts'
import type { Outcome } from './campaign.ts'

const program = fileURLToPath(new URL('./run.ts', import.meta.url))

export async function assertSurvivesFaults(
  t: TestContext,
  { ground, minutes, seed }: { ground: 'namespaces' | 'compose'; minutes: number; seed: number },
): Promise<void> {
  const args = ['--seed', String(seed), '--minutes', String(minutes), '--ground', ground]
  const { code, out, err } = await runProgram(t, process.execPath, [program, ...args])
  assert.equal(code, 0, `node test/hostile/run.ts ${args.join(' ')}\n${err}`)
  const { deployment, faults, leftOut, messages, blocks, statements } = JSON.parse(out) as Outcome
  const sum = Object.values(faults).reduce((total, count) => total + count, 0)
  t.diagnostic(
    `seed ${seed} (${deployment}): ${sum} faults, ${messages} messages, ${blocks} blocks, ${statements} signatures`,
  )
  for (const [kind, skip] of Object.entries(leftOut)) await t.test(`faults of the kind ${kind}`, { skip })
}
