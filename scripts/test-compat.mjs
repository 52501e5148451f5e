// `npm run test:compat [-- --changed] [-- NAME…]`: runs the tests of test/compat/manifest.mjs, and records the hash of
// each one's inputs, and the commit, when it passes without a skip. `--print-apt` only prints the Debian packages that
// they need.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { currentNode, root } from './paths.mjs'
import { filesMatching, hashOf } from './test-inputs.mjs'
import { TestRun } from './test-jobs.mjs'
import { buildJob } from './tests.mjs'

const folder = join(root, 'test', 'compat')
const recordFile = join(folder, 'passed.json')
/** Installed tools and compiled Rust crates, which later runs reuse. */
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'diseq-compat')
const flags = ['--changed', '--print-apt']

/** Returns the exit code. */
export async function runCompat(args) {
  const { compatTests } = await import('../test/compat/manifest.mjs')
  const known = Object.keys(compatTests)
  const unlisted = readdirSync(folder, { recursive: true }).find(
    (file) => file.endsWith('.test.ts') && !known.includes(file.slice(0, -'.test.ts'.length)),
  )
  if (unlisted !== undefined) throw new Error(`test/compat/manifest.mjs has no entry for ${unlisted}`)
  const names = args.filter((arg) => !flags.includes(arg))
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) {
    console.error(`Unknown compat test "${unknown}": expected --changed or any of ${known.join(', ')}.`)
    return 2
  }

  const record = JSON.parse(readFileSync(recordFile, 'utf8'))
  const openApi = outputOf(currentNode(), ['scripts/reference/openapi.ts'])
  const named = (names.length === 0 ? known : [...new Set(names)]).map((name) => {
    const file = `test/compat/${name}.test.ts`
    const entry = compatTests[name]
    const hash = hashOf(filesMatching([file, ...entry.inputs]), [entry, entry.usesOpenApi ? openApi : ''])
    return { ...entry, id: name, name: file, file, hash }
  })
  const due = named.filter(({ id, hash }) => !args.includes('--changed') || record[id]?.inputs !== hash)
  const packagesOf = (kind) => [...new Set(due.flatMap((test) => test[kind] ?? []))]
  if (args.includes('--print-apt')) {
    console.log(packagesOf('apt').join(' '))
    return 0
  }
  for (const { id, file } of named.filter((test) => !due.includes(test)))
    console.log(`not run: ${file} passed with these inputs at ${describeCommit(record[id].commit)}`)

  const path = [
    installFromPyPI(packagesOf('pip')),
    installFromCondaForge(packagesOf('conda')),
    process.env.PATH,
  ]
  const run = new TestRun({
    timeoutMs: 30 * 60_000,
    env: { PATH: path.filter(Boolean).join(delimiter), CARGO_TARGET_DIR: join(cache, 'cargo') },
  })
  if (due.length === 0 || !(await run.runAlone(buildJob))) return run.finish()
  const uncommitted = due.filter(
    ({ clonesHead, inputs }) =>
      clonesHead && outputOf('git', ['status', '--porcelain', '--', ...inputs]) !== '',
  )
  for (const { file } of uncommitted)
    console.log(`not recorded: ${file} tests HEAD, but its inputs differ from it`)
  const commit = outputOf('git', ['rev-parse', '--short=12', 'HEAD']).trim()
  const onResult = (test, { failures, skipped }) => {
    if (failures.length > 0) delete record[test.id]
    else if (skipped.length === 0 && !uncommitted.includes(test))
      record[test.id] = { inputs: test.hash, commit }
    writeFileSync(recordFile, `${JSON.stringify(record, [...known, 'inputs', 'commit'], 2)}\n`)
  }
  await run.runLanes({ networks: due, networksAtOnce: 2, onResult })
  return run.finish()
}

/** The commit and its age. The inputs leave out most of src/, so an old pass says less about today's node. */
function describeCommit(commit) {
  const { status, stdout } = spawnSync('git', ['rev-list', '--count', `${commit}..HEAD`], { cwd: root })
  return `${commit}, ${status === 0 ? `${Number(stdout)} commits ago` : 'which is not in this history'}`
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

function outputOf(command, args) {
  return execFileSync(command, args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 })
}
