// `npm run test:compat [-- NAME…]`: installs the tools of test/compat/manifest.mjs, and runs its tests. `--print-apt` only
// prints the Debian packages that they need.
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { root } from './paths.mjs'
import { TestRun } from './test-jobs.mjs'
import { buildJob, isExclusive } from './tests.mjs'

const folder = join(root, 'test', 'compat')
/** Installed tools and compiled Rust crates, which later runs reuse. */
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'diseq-compat')

/** Returns the exit code. */
export async function runCompat(args) {
  const { toolsOf } = await import('../test/compat/manifest.mjs')
  const known = readdirSync(folder)
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => file.slice(0, -'.test.ts'.length))
  const names = args.filter((arg) => arg !== '--print-apt')
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) {
    console.error(`Unknown compat test "${unknown}": expected any of ${known.join(', ')}.`)
    return 2
  }

  const chosen = known.filter((name) => names.length === 0 || names.includes(name))
  const packagesOf = (kind) => [...new Set(chosen.flatMap((name) => toolsOf[name]?.[kind] ?? []))]
  if (args.includes('--print-apt')) {
    console.log(packagesOf('apt').join(' '))
    return 0
  }

  const path = [
    installFromPyPI(packagesOf('pip')),
    installFromCondaForge(packagesOf('conda')),
    process.env.PATH,
  ]
  const run = new TestRun({
    timeoutMs: 30 * 60_000,
    env: { PATH: path.filter(Boolean).join(delimiter), CARGO_TARGET_DIR: join(cache, 'cargo') },
  })
  const jobs = chosen.map((name) => `test/compat/${name}.test.ts`).map((file) => ({ name: file, file }))
  if (!(await run.runAlone(buildJob))) return run.finish()
  await run.runLanes({ networks: jobs.filter((job) => !isExclusive(job)), networksAtOnce: 2 })
  for (const job of jobs.filter(isExclusive)) await run.runAlone(job)
  return run.finish()
}

/** Returns the folder of the installed programs, or undefined. */
function installFromPyPI(packages) {
  const prefix = join(cache, 'python')
  const pip = [join(prefix, 'bin', 'python'), '-m', 'pip', '--disable-pip-version-check']
  const commands = [
    ['python3', '-m', 'venv', prefix],
    [...pip, 'install', '--quiet', ...packages],
  ]
  return install(packages, commands) ? join(prefix, 'bin') : undefined
}

/** Returns the folder of the installed programs, or undefined. */
function installFromCondaForge(packages) {
  const prefix = join(cache, 'conda')
  const verb = existsSync(prefix) ? 'install' : 'create'
  const command = ['micromamba', verb, '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge']
  return install(packages, [[...command, ...packages]]) ? join(prefix, 'bin') : undefined
}

/** If a command fails, tests use the tools on the PATH, and skip what is missing there. */
function install(packages, commands) {
  if (packages.length === 0) return false
  const failed = commands.find(
    ([command, ...args]) => spawnSync(command, args, { stdio: ['ignore', 2, 2] }).status !== 0,
  )
  if (failed !== undefined)
    console.log(`not installed (${failed[0]} failed or is missing): ${packages.join(' ')}`)
  return failed === undefined
}
