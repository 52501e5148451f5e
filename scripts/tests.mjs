// The tiers of tests. A test file's folder and CPU time decide when it runs; CONTRIBUTING.md describes the folders.
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, posix, sep } from 'node:path'
import { parseArgs } from 'node:util'
import { root, toolPath } from './paths.mjs'
import { areaInputs, areaOf, planAreas } from './test-areas.mjs'
import { inGroups } from './test-groups.mjs'
import { variesWithRun } from './test-inputs.mjs'
import { TestRun } from './test-jobs.mjs'
import { mutantInputs, mutantsFile, planMutants } from './test-mutants.mjs'
import { cpuSecondsOf, recordTimes } from './test-times.mjs'

const minuteMs = 60_000
const biome = toolPath('@biomejs', 'biome', 'bin', 'biome')
const tsc = toolPath('typescript', 'bin', 'tsc')

export const buildJob = { name: 'build', args: [join(root, 'scripts', 'build.mjs')] }
const checks = [
  { name: 'check/format', args: [biome, 'format'] },
  { name: 'check/lint', args: [biome, 'lint', '--error-on-warnings'] },
  { name: 'check/types', args: [tsc, '--noEmit', '-p', 'tsconfig.json'] },
  { name: 'check/explorer-types', args: [tsc, '--noEmit', '-p', 'src/explorer/tsconfig.json'] },
]

const gateFolders = ['mutants', 'full', 'e2e', 'simulation', 'protocol', 'unit']
/** The one real network of `npm test`. */
const quickNetwork = 'test/e2e/original-client.test.ts'
const quickUnitSeconds = 1
/** These take minutes each. They start first, so that no core is idle at the end of a run. */
const longJobs = /^test\/(mutants\/|(full|soak)\/(procedures\/|manual\.|simulation\/)|soak\/(damage|hostile))/
/** This one runs 300 peers on one thread, which needs a core to itself. It runs last, alone. */
const exclusiveJobs = /^test\/soak\/many-followers\./
/** By the name of the npm script. */
const tiers = {
  unit: { folders: ['unit', 'protocol'], isQuick: true },
  test: { folders: gateFolders, has: isQuickFile, isQuick: true },
  'test:full': { folders: gateFolders, has: (file) => !isQuickFile(file), checks },
  'test:long': { folders: [...gateFolders, 'soak'], isLong: true },
}
/** These jobs start no real network. */
const cpuBound = /^(check|test\/(unit|protocol|simulation|mutants|(full|soak)\/(cpu|ethereum|simulation)))\//

function isQuickFile(file) {
  if (file.startsWith('test/unit/')) return cpuSecondsOf(file) < quickUnitSeconds
  return file.startsWith('test/protocol/') || file === quickNetwork
}

/** A soak run leaves out only the tests that every gate runs, and in the same way. */
export function isInSoak(file) {
  return file.startsWith('test/soak/') || areaOf(file) !== undefined || variesWithRun(file)
}

/** The test files of an npm script, by their paths from the root. */
export function filesOf(script) {
  const { folders, has = () => true } = tiers[script]
  return filesIn(folders).filter(has)
}

/** The jobs of shard `i/n`. They are dealt out in turn, so that each shard gets its share of the long ones. */
export function shardOf(jobs, shard) {
  const [, index, count] = /^([1-9]\d*)\/([1-9]\d*)$/.exec(shard)?.map(Number) ?? []
  if (!(index <= count)) throw new RangeError(`--shard: expected a value such as 2/4, got ${shard}`)
  return jobs.filter((_, at) => at % count === index - 1)
}

/** Runs the tests of an npm script, and returns the exit code.
 *  @param args path prefixes that select files, `--shard i/n`, `--changed`, which leaves out the slow tests that have
 *  passed with their inputs, and `--record`, which measures each file alone. */
export async function runTests(script, args) {
  const { checks = [], isQuick = false, isLong = false } = tiers[script]
  const flag = { type: 'boolean' }
  const options = { shard: { type: 'string', default: '1/1' }, changed: flag, record: flag }
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true })
  const names = [...checks.map(({ name }) => name), ...filesOf(script)]
  const wanted = positionals.map((prefix) => posix.normalize(prefix))
  const unknown = wanted.find((prefix) => !names.some((name) => name.startsWith(prefix)))
  if (unknown !== undefined) {
    console.error(`"npm run ${script}" has no test file whose path starts with ${unknown}.`)
    return 2
  }
  const isInTier = (file) => !isLong || isInSoak(file)
  const isWanted = (file) => wanted.some((each) => file.startsWith(each))
  const selected = names.filter(wanted.length === 0 ? isInTier : isWanted)
  const mutants = selected.includes(mutantsFile) ? planMutants(mutantInputs(), { all: isLong }) : undefined
  const areas = planAreas(areaInputs(selected))
  const unchanged = values.changed ? areas.unchanged : []
  reportNotRun('mutants that were killed', mutants?.unchanged ?? [])
  reportNotRun('test files that passed', unchanged)
  const jobs = selected
    .filter((name) => !unchanged.includes(name))
    .flatMap((name) =>
      name === mutantsFile
        ? mutants.jobs
        : (checks.find((check) => check.name === name) ?? { name, file: name }),
    )
  const chosen = shardOf(jobs, values.shard)

  // Without the variable, test/support/seed.ts uses a fixed seed.
  const seed = process.env.TEST_SEED ?? (isLong ? String(randomInt(2 ** 31)) : undefined)
  if (seed !== undefined) console.log(`TEST_SEED=${seed}`)
  const run = new TestRun({
    timeoutMs: (isQuick ? 5 : isLong ? 60 : 40) * minuteMs,
    env: { TEST_SEED: seed, TEST_EXTENT: isLong ? 'long' : undefined },
  })
  // Nodes start from dist/.
  if (script !== 'unit' && !(await run.runAlone(buildJob))) return run.finish()

  const isExclusive = ({ name }) => exclusiveJobs.test(name)
  const isCpuBound = ({ name }) => cpuBound.test(name)
  const isGrouped = ({ name }) => name.startsWith('test/unit/') && !values.record
  const grouped = chosen.filter(isGrouped).map(({ file }) => file)
  const measured = new Map()
  await run.runLanes({
    networks: chosen.filter((job) => !isCpuBound(job) && !isExclusive(job)),
    cpu: [...chosen.filter((job) => isCpuBound(job) && !isGrouped(job)), ...inGroups(grouped, run.scratch)],
    // A network spends about half of its time waiting. It takes several cores when it has them.
    networksAtOnce: Math.max(2, Math.floor(availableParallelism() / 2)),
    cpuAtOnce: Math.max(1, Math.floor(availableParallelism() / 2)),
    isCpuInBackground: !isQuick,
    onResult: (job, result) => {
      measured.set(job.name, result.cpuSeconds)
      mutants?.onResult(job, result)
      areas.onResult(job, result)
    },
  })
  for (const job of chosen.filter(isExclusive)) await run.runAlone(job)
  if (values.record) recordTimes(measured)
  return run.finish({
    afterFailure: seed === undefined ? undefined : `To repeat the run, set TEST_SEED=${seed}`,
  })
}

function reportNotRun(what, names) {
  if (names.length > 0) console.log(`not run: ${names.length} ${what} with these inputs: ${names.join(' ')}`)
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
