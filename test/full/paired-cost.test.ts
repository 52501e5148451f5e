// `--at-most` of bench/paired-cost.ts catches a planted cost.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { root } from '../../scripts/paths.mjs'
import { commandFile } from '../support/command.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const skip = process.platform !== 'linux' && 'the benchmark reads CPU times from /proc'

test('a build that wastes CPU time exceeds --at-most as the candidate, but not as the baseline', {
  skip,
}, async (t) => {
  const wasteful = tempDir(t)
  mkdirSync(join(wasteful, 'dist/cli'), { recursive: true })
  writeFileSync(
    join(wasteful, 'dist/cli/main.js'),
    `setInterval(() => {
      const start = process.cpuUsage()
      while (process.cpuUsage(start).user < 10_000);
    }, 40).unref()
    await import(${JSON.stringify(pathToFileURL(commandFile))})`,
  )
  const compare = async (baseline: string, candidate: string) => {
    const stage = ['--rate', '3', '--warm-up', '5', '--duration', '6', '--at-most', '1.1']
    const args = [
      join(root, 'bench/paired-cost.ts'),
      '--baseline',
      baseline,
      '--candidate',
      candidate,
      ...stage,
    ]
    const { code, out, err } = await runProgram(t, process.execPath, args)
    // A crash has the same exit code as an exceeded limit.
    assert.match(out, /candidate ÷ baseline = \d/, err)
    t.diagnostic(out)
    return code
  }
  assert.deepEqual([await compare(root, wasteful), await compare(wasteful, root)], [1, 0])
})
