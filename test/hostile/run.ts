// A hostile run from the command line:
//   node test/hostile/run.ts --seed 7 --minutes 4            # makes the manifest of seed 7 and carries it out
//   node test/hostile/run.ts --seed 7 --minutes 4 --print    # only prints it
//   node test/hostile/run.ts --manifest FILE                 # carries out a manifest that was printed
//   … --ground compose                                       # in the containers of compose.yaml: always an open mesh
//   … --bug open-files-leak                                  # with an injected bug, which it has to find (bugs.ts)
// The outcome goes to standard output as JSON, what happens meanwhile to standard error. Exit code 0: every check
// passed; 1: one failed; 2: wrong usage; 3: this machine cannot do it, and why; 4: none failed, but some have no verdict,
// as those for leaks in a short run.
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { isCommitMissing, lastRelease } from '../support/programs/earlier-release.ts'
import { patchOf } from './bugs.ts'
import { runCampaign } from './campaign.ts'
import { makeCompose, whatIsMissing as whatComposeLacks } from './compose.ts'
import { plainDeployment } from './deployment.ts'
import { type Manifest, makeManifest } from './manifest.ts'
import { freshNamespaces, makeNamespaces, whatIsMissing } from './namespaces.ts'
import type { CreateTestbed, Testbed } from './testbed.ts'
import { describeVerdict, exitCodeOf } from './verdict.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 31)) },
    minutes: { type: 'string', default: '4' },
    manifest: { type: 'string' },
    ground: { type: 'string', default: 'namespaces' },
    bug: { type: 'string' },
    print: { type: 'boolean', default: false },
    /** The run itself sets this for its part in new namespaces. */
    inside: { type: 'boolean', default: false },
  },
})

process.exitCode = await main()

async function main(): Promise<number> {
  const [seed, minutes] = [Number(values.seed), Number(values.minutes)]
  if (!Number.isSafeInteger(seed) || seed < 0 || !(minutes > 0)) {
    console.error('--seed needs an integer from 0 on, --minutes a number above 0')
    return 2
  }
  const isCompose = values.ground === 'compose'
  const manifest =
    values.manifest === undefined
      ? makeManifest({ seed, minutes, ...(isCompose ? { deployment: plainDeployment } : {}) })
      : (JSON.parse(readFileSync(values.manifest, 'utf8')) as Manifest)
  if (values.print) {
    console.log(JSON.stringify(manifest, null, 2))
    return 0
  }
  // Exits at once, because a failed fault may have left pending work.
  if (values.inside) process.exit(await carryOut(manifest, makeNamespaces))
  if (values.bug !== undefined) {
    patchOf(values.bug)
    if (isCompose) throw new RangeError('--bug: containers run what was built')
  }
  if (!isCompose && values.ground !== 'namespaces') {
    console.error(`--ground ${values.ground}: there are namespaces and compose`)
    return 2
  }
  const reason = isCompose ? whatComposeLacks() : (whatIsMissing() ?? installRelease(manifest))
  if (reason !== undefined) {
    console.error(`skipped: ${reason}`)
    return 3
  }
  if (isCompose) process.exit(await carryOut(manifest, makeCompose))
  return inFreshNamespaces(manifest.seed)
}

/** Installs the last release if the run needs it, which is impossible inside the namespaces. Returns why it failed. */
function installRelease({ deployment }: Manifest): string | undefined {
  if (deployment.released.length === 0) return undefined
  if (isCommitMissing(lastRelease)) return 'the history lacks the last release'
  const module = new URL('../support/programs/earlier-release.ts', import.meta.url)
  const script = `import(${JSON.stringify(module)}).then(({ unpackRelease }) => unpackRelease('${lastRelease}'))`
  // Standard output is reserved for the outcome.
  const { status } = spawnSync(process.execPath, ['-e', script], { stdio: ['ignore', 2, 2] })
  return status === 0 ? undefined : 'the last release could not be installed'
}

/** Starts this same run again inside new namespaces, where it has all rights. */
function inFreshNamespaces(seed: number): Promise<number> {
  const again = [process.execPath, ...process.argv.slice(1), '--seed', String(seed), '--inside']
  const [command = '', ...args] = freshNamespaces(again)
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  // The child ends with this process, because its channel closes. An interrupt reaches both.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.disconnect())
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code) => resolve(code ?? 1))
  })
}

async function carryOut(manifest: Manifest, createTestbed: CreateTestbed): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-hostile-'))
  const startedAt = performance.now()
  const note = (line: string) => {
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1)
    console.error(`${new Date().toISOString().slice(11, 19)} ${seconds.padStart(7)} s  ${line}`)
  }
  let testbed: Testbed | undefined
  const abandon = async () => {
    await testbed?.close()
    rmSync(folder, { recursive: true, force: true })
    process.exit(1)
  }
  // The process that started this one is gone.
  process.once('disconnect', abandon)
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, abandon)
  try {
    testbed = await createTestbed({ manifest, folder, bug: values.bug })
    for (const [kind, reason] of testbed.missing) note(`left out: ${kind}: ${reason}`)
    for (const shortfall of testbed.shortfalls ?? []) note(`left out: ${shortfall}`)
    const outcome = await runCampaign({ manifest, testbed, note })
    console.log(JSON.stringify(outcome, null, 2))
    for (const verdict of outcome.verdicts) note(describeVerdict(verdict))
    await testbed.close()
    rmSync(folder, { recursive: true, force: true })
    return exitCodeOf(outcome.verdicts)
  } catch (error) {
    console.error(error)
    keepLogs(folder, manifest, testbed)
    console.error(
      `seed ${manifest.seed}, ${manifest.minutes} minutes; the homes, logs and the manifest are in ${folder}`,
    )
    await testbed?.close()
    return 1
  }
}

function keepLogs(folder: string, manifest: Manifest, testbed: Testbed | undefined): void {
  writeFileSync(join(folder, 'manifest.json'), JSON.stringify(manifest, null, 2))
  for (const node of testbed?.nodes ?? []) writeFileSync(join(folder, `${node.name}.log`), node.tail(100_000))
}
