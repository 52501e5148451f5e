// The tiers of tests. A test file's folder decides when it runs; CONTRIBUTING.md describes the folders.
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join, posix, sep } from 'node:path'
import { root, toolPath } from './paths.mjs'
import { inGroups } from './test-groups.mjs'
import { TestRun } from './test-jobs.mjs'
import { variesWithRun } from './test-variation.mjs'

const minuteMs = 60_000
const biome = toolPath('@biomejs', 'biome', 'bin', 'biome')
const tsc = toolPath('typescript', 'bin', 'tsc')

export const buildJob = { name: 'build', args: [join(root, 'scripts', 'build.mjs')] }
const checks = [
  { name: 'format', args: [biome, 'format'] },
  { name: 'lint', args: [biome, 'lint', '--error-on-warnings'] },
  { name: 'types', args: [tsc, '--noEmit', '-p', 'tsconfig.json'] },
  { name: 'explorer types', args: [tsc, '--noEmit', '-p', 'src/explorer/tsconfig.json'] },
]

const quickFolders = ['unit', 'protocol', 'simulation', 'e2e']
const fullFolders = ['mutants', 'full']
/** These take minutes each. They start first, so that no core is idle at the end of a run. */
const longJobs = /^test\/(mutants\/|(full|soak)\/(procedures\/|manual\.)|soak\/(damage|hostile|simulation\/))/
/** This one runs 300 peers on one thread, which needs a core to itself. It runs last, alone. */
const exclusiveJobs = /^test\/soak\/many-followers\./
/** By the name of the npm script. */
const tiers = {
  unit: { folders: ['unit', 'protocol'], isQuick: true },
  test: { folders: quickFolders, isQuick: true, checks },
  'test:full': { folders: fullFolders },
  'test:long': { folders: [...quickFolders, ...fullFolders, 'soak'], isLong: true },
}
/** Tests in these folders start no real network. */
const cpuBound = /^test\/(unit|protocol|simulation|mutants|(full|soak)\/(cpu|ethereum|simulation))\//

/** Runs the tests of an npm script; if `prefixes` are given, only files whose path starts with one. Returns the exit code. */
export async function runTests(script, prefixes) {
  const { folders, checks = [], isQuick = false, isLong = false } = tiers[script]
  const files = filesIn(folders)
  const wanted = prefixes.map((prefix) => posix.normalize(prefix))
  const unknown = wanted.find((prefix) => !files.some((file) => file.startsWith(prefix)))
  if (unknown !== undefined) {
    console.error(`"npm run ${script}" has no test file whose path starts with ${unknown}.`)
    return 2
  }
  const isInTier = (file) => !isLong || file.startsWith('test/soak/') || variesWithRun(file)
  const isWanted = (file) => wanted.some((each) => file.startsWith(each))
  const chosen = files.filter(wanted.length === 0 ? isInTier : isWanted)

  // Without the variable, test/support/seed.ts uses a fixed seed.
  const seed = process.env.TEST_SEED ?? (isLong ? String(randomInt(2 ** 31)) : undefined)
  if (seed !== undefined) console.log(`TEST_SEED=${seed}`)
  const run = new TestRun({
    timeoutMs: (isQuick ? 5 : isLong ? 60 : 40) * minuteMs,
    env: { TEST_SEED: seed, TEST_EXTENT: isLong ? 'long' : undefined },
  })
  // Nodes start from dist/.
  if (script !== 'unit' && !(await run.runAlone(buildJob))) return run.finish()

  const jobOf = (file) => ({ name: file, file })
  const isUnit = (file) => file.startsWith('test/unit/')
  await run.runLanes({
    networks: chosen.filter((file) => !cpuBound.test(file) && !exclusiveJobs.test(file)).map(jobOf),
    cpu: [
      ...(wanted.length === 0 ? checks : []),
      ...chosen.filter((file) => cpuBound.test(file) && !isUnit(file)).map(jobOf),
      ...inGroups(chosen.filter(isUnit), run.scratch),
    ],
    // A network spends about half of its time waiting.
    networksAtOnce: 2,
    isCpuInBackground: !isQuick,
  })
  for (const file of chosen.filter((each) => exclusiveJobs.test(each))) await run.runAlone(jobOf(file))
  return run.finish({
    afterFailure: seed === undefined ? undefined : `To repeat the run, set TEST_SEED=${seed}`,
  })
}

/** Test files in these folders of test/, by their path from the root. @throws if any test file belongs to no tier. */
function filesIn(folders) {
  const all = readdirSync(join(root, 'test'), { recursive: true })
    .map((file) => `test/${file.replaceAll(sep, '/')}`)
    .filter((file) => file.endsWith('.test.ts'))
    .sort()
  const isIn = (names, file) => names.includes(file.split('/')[1])
  const stray = all.find((file) => !isIn([...tiers['test:long'].folders, 'compat'], file))
  if (stray !== undefined) throw new Error(`${stray} is in no tier's folder, so it would never run`)
  return folders
    .flatMap((folder) => all.filter((file) => isIn([folder], file)))
    .sort((a, b) => longJobs.test(b) - longJobs.test(a))
}
