// A hostile run as a test. A failure prints the events, and the command that repeats the run.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import type { Outcome } from './campaign.ts'
import { describeVerdict, noVerdictExitCode } from './verdict.ts'

const program = fileURLToPath(new URL('./run.ts', import.meta.url))

/** A file in plans/, as `--print` writes it, or a new plan from a seed. */
type Plan = { readonly file: string } | { readonly seed: number; readonly minutes: number }

/** A run from a seed has to be long enough for every check. The fixed plans are too short to judge leaks, and say so. */
export async function assertSurvivesFaults(
  t: TestContext,
  { ground, isMeasured = true, ...plan }: { ground: 'namespaces' | 'compose'; isMeasured?: boolean } & Plan,
): Promise<void> {
  const source =
    'file' in plan
      ? ['--manifest', fileURLToPath(new URL(`./plans/${plan.file}`, import.meta.url))]
      : ['--seed', String(plan.seed), '--minutes', String(plan.minutes)]
  const args = [...source, '--ground', ground]
  const env = { ...childEnvironment, HOSTILE_MEASURED: String(isMeasured) }
  const { code, out, err } = await runProgram(t, process.execPath, [program, ...args], { env })
  const isExcused = 'file' in plan && code === noVerdictExitCode
  assert.ok(
    code === 0 || isExcused,
    `exit code ${code} of node test/hostile/run.ts ${args.join(' ')}\n${err}`,
  )
  const { deployment, faults, leftOut, messages, blocks, statements, verdicts } = JSON.parse(out) as Outcome
  const sum = Object.values(faults).reduce((total, count) => total + count, 0)
  t.diagnostic(
    `${'file' in plan ? plan.file : `seed ${plan.seed}`} (${deployment}): ${sum} faults, ${messages} messages, ${blocks} blocks, ${statements} signatures`,
  )
  for (const verdict of verdicts) t.diagnostic(describeVerdict(verdict))
  for (const [kind, skip] of Object.entries(leftOut)) await t.test(`faults of the kind ${kind}`, { skip })
}
