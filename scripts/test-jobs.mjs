// Runs jobs, each in a process of its own, and reports their results. A job is a check (`args` for Node) or a test file.
// No job is retried, and a failure does not stop the others.
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { constants, getPriority, setPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { currentNode, root } from './paths.mjs'
import { Progress } from './progress.mjs'

const reporter = new URL('./test-reporter.mjs', import.meta.url).href
const preload = `--import=${new URL('./test-preload.mjs', import.meta.url)}`
/** Node's flags for a test process. Tests allocate much and keep little, and no core is idle for GC threads. */
export const testFlags = [
  `--import=${new URL('./test-resolve.mjs', import.meta.url)}`,
  '--single-threaded-gc',
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
]
/** Compiled sources, which all test processes share: without them each takes three times as long to start. */
const compileCache = join(root, 'node_modules', '.cache', 'compiled')
/** Leaves three quarters of a core to a competing process. A lower priority would starve on a loaded machine. */
const backgroundNice = 5
/** Outer variables that would configure a test's nodes, color their output, or redirect Node's test runner. */
const ignoredVariables = /^(DISEQ_.*|FORCE_COLOR|NODE_TEST_CONTEXT)$/

export class TestRun {
  /** A folder that exists until the process exits. */
  scratch = mkdtempSync(join(tmpdir(), 'diseq-test-'))
  #env
  #timeoutMs
  #forbidsSkips
  #results = []
  /** Names of the running jobs by their processes. */
  #running = new Map()
  #startedCount = 0
  #plannedCount = 0
  #progress = new Progress()
  #startedAt = performance.now()
  #initialCpuSeconds = cpuSecondsOfChildren()
  #cpuSeconds = this.#initialCpuSeconds

  /** @param timeoutMs limit of one test. A process is stopped after twice that time.
   *  @param forbidsSkips whether a skipped test fails, unless test/allowed-skips.mjs lists its reason. */
  constructor({ timeoutMs, env = {}, forbidsSkips = Boolean(process.env.CI) }) {
    const outer = Object.entries(process.env).filter(([name]) => !ignoredVariables.test(name))
    this.#env = { ...Object.fromEntries(outer), NODE_COMPILE_CACHE: compileCache, ...env }
    this.#timeoutMs = timeoutMs
    this.#forbidsSkips = forbidsSkips
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.once(signal, () => process.exit(128 + constants.signals[signal]))
    process.once('exit', () => {
      for (const child of this.#running.keys()) child.kill()
      rmSync(this.scratch, { recursive: true, force: true })
    })
  }

  /** Runs two lanes side by side: `networks`, whose tests wait on a real clock, and CPU-bound jobs. When
   *  the networks are done, their slots take CPU-bound jobs too. `onResult` is called with each job and its result. */
  async runLanes({
    networks = [],
    cpu = [],
    networksAtOnce,
    cpuAtOnce = 1,
    isCpuInBackground = false,
    onResult,
  }) {
    this.#plannedCount += networks.length + cpu.length
    const [networkQueue, cpuQueue] = [[...networks], [...cpu]]
    let busySlots = networksAtOnce
    const drain = async (queue, canYield) => {
      for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
        const result = await this.#run(job, { isBackground: canYield && busySlots > 0 })
        onResult?.(job, result)
      }
    }
    const slots = Array.from({ length: networksAtOnce }, async () => {
      await drain(networkQueue, false)
      busySlots -= 1
      await drain(cpuQueue, isCpuInBackground)
    })
    const cpuSlots = Array.from({ length: cpuAtOnce }, () => drain(cpuQueue, isCpuInBackground))
    await Promise.all([...slots, ...cpuSlots])
  }

  /** Runs one job while nothing else runs. Returns whether it passed. */
  async runAlone(job) {
    this.#plannedCount += 1
    return (await this.#run(job, { isBackground: false })).failures.length === 0
  }

  /** Prints the totals, with the counts as the last line. Returns the exit code. */
  finish({ afterFailure } = {}) {
    this.#progress.end()
    const passed = this.#results.reduce((sum, result) => sum + result.passed, 0)
    const failures = this.#results.flatMap((result) => result.failures)
    const skipped = this.#results.flatMap((result) => result.skipped)
    const wallSeconds = (performance.now() - this.#startedAt) / 1000
    console.log(
      rowOf({
        outcome: 'total',
        wallSeconds,
        cpuSeconds: this.#cpuSeconds - this.#initialCpuSeconds,
      }).trimEnd(),
    )
    for (const title of skipped) console.log(`skipped: ${title}`)
    // Their errors may be many screens further up.
    for (const title of failures) console.log(`failed: ${title}`)
    if (failures.length > 0 && afterFailure !== undefined) console.log(afterFailure)
    console.log(`${passed} passed, ${failures.length} failed, ${skipped.length} skipped`)
    return failures.length === 0 ? 0 : 1
  }

  async #run({ name, args, file, env }, { isBackground }) {
    const startedAt = performance.now()
    this.#startedCount += 1
    const summaryFile = join(this.scratch, `summary-${this.#startedCount}.json`)
    // With `--test`, Node would start a second process for the file.
    const testArgs = [
      ...testFlags,
      preload,
      `--test-timeout=${this.#timeoutMs}`,
      `--test-reporter=${reporter}`,
      file,
    ]
    const { problem, output, cpuSeconds } = await this.#spawn(name, args ?? testArgs, {
      env: {
        ...env,
        TEST_SUMMARY_FILE: summaryFile,
        TEST_FORBIDS_SKIPS: this.#forbidsSkips ? '1' : undefined,
      },
      isBackground,
    })
    const result = existsSync(summaryFile)
      ? JSON.parse(readFileSync(summaryFile, 'utf8'))
      : { passed: 0, failures: [], skipped: [] }
    if (result.failures.length === 0) {
      const isEmpty = file !== undefined && result.passed + result.skipped.length === 0
      if (problem !== undefined || isEmpty) result.failures.push(`${name}: ${problem ?? 'no test ran'}`)
    }
    this.#results.push(result)

    const hasFailed = result.failures.length > 0
    const outcome = hasFailed ? 'FAILED' : file !== undefined && result.passed === 0 ? 'skip' : 'ok'
    const wallSeconds = (performance.now() - startedAt) / 1000
    this.#progress.clear()
    if (hasFailed) process.stdout.write(output)
    console.log(`${rowOf({ outcome, wallSeconds, cpuSeconds })}${name}`)
    this.#showProgress()
    return { ...result, cpuSeconds }
  }

  #spawn(name, args, { env, isBackground }) {
    const child = spawn(currentNode(), args, {
      cwd: root,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...this.#env, ...env },
      timeout: 2 * this.#timeoutMs,
    })
    if (isBackground && child.pid !== undefined)
      setPriority(child.pid, Math.max(getPriority(), backgroundNice))
    this.#running.set(child, name)
    this.#showProgress()
    let output = ''
    let hasFailed = false
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text) => {
        output += text
        // From the first failure on, the output appears as it comes: the file may run for minutes more.
        hasFailed ||= /^FAILED /m.test(text)
        if (!hasFailed) return
        this.#progress.clear()
        process.stdout.write(output)
        output = ''
      })
    let cpuSeconds = Number.NaN
    child.once('exit', () => {
      const total = cpuSecondsOfChildren()
      cpuSeconds = total - this.#cpuSeconds
      this.#cpuSeconds = total
    })
    return new Promise((resolve) => {
      const end = (problem) => {
        this.#running.delete(child)
        resolve({ problem, output, cpuSeconds })
      }
      child.once('error', (error) => end(error.message))
      child.once('close', (code, signal) => {
        if (child.killed) end('timed out')
        else end(code === 0 ? undefined : (signal ?? `exit code ${code}`))
      })
    })
  }

  #showProgress() {
    const names = [...this.#running.values()].join(', ')
    this.#progress.show(`${this.#results.length} of ${this.#plannedCount} done; running ${names}`)
  }
}

function rowOf({ outcome, wallSeconds, cpuSeconds }) {
  const column = (seconds, unit) =>
    (Number.isNaN(seconds) ? '' : `${seconds.toFixed(1)} s ${unit}`).padStart(14)
  return `${outcome.padEnd(6)}${column(wallSeconds, 'wall')}${column(cpuSeconds, 'CPU')}  `
}

/** User and system time of all descendants that have exited. NaN on systems other than Linux. */
function cpuSecondsOfChildren() {
  if (process.platform !== 'linux') return Number.NaN
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ')
  // cutime and cstime of proc(5), in hundredths of a second.
  return (Number(fields[13]) + Number(fields[14])) / 100
}
