// Runs simulator seeds in child processes, to use several cores. This file is both the worker and the code that forks
// it. A worker receives one seed at a time, replies with its report, and exits when its parent disconnects.
import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { GenerateOptions, RunReport } from '../../../simulation/index.ts'
import { errorStack } from '../../../util/errors.ts'

type Answer = { readonly report: RunReport } | { readonly error: string }

/** A run allocates heavily and retains little. A larger young generation and no GC helper threads cut the time per seed
 *  by 20% (measured). */
const memoryFlags = ['--single-threaded-gc', '--min-semi-space-size=64', '--max-semi-space-size=64']

export class SimulationWorker {
  readonly #process: ChildProcess
  #isStopped = false

  constructor() {
    this.#process = fork(fileURLToPath(import.meta.url), {
      execArgv: [...process.execArgv, ...memoryFlags],
      serialization: 'advanced',
      // Ctrl-C reaches the terminal's whole process group, but only the parent should stop a worker.
      detached: true,
    })
  }

  /** Calls must not overlap. @throws Error if the worker fails or exits. */
  run(options: GenerateOptions): Promise<RunReport> {
    const worker = this.#process
    return new Promise((resolve, reject) => {
      const onEnd = (code: number | null, signal: string | null) => {
        reject(new Error(`the worker for seed ${options.seed} exited with ${signal ?? code}`))
      }
      worker.once('exit', onEnd)
      worker.once('message', (answer: Answer) => {
        worker.off('exit', onEnd)
        if ('report' in answer) resolve(answer.report)
        else reject(new Error(`seed ${options.seed}: ${answer.error}`))
      })
      worker.send(options, (error) => {
        if (error !== null && !this.#isStopped) reject(error)
      })
    })
  }

  stop(): void {
    this.#isStopped = true
    if (this.#process.connected) this.#process.disconnect()
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url) && process.send !== undefined) {
  const send = (answer: Answer) => process.send?.(answer)
  process.once('disconnect', () => process.exit())
  const { run, generateScenario } = await import('../../../simulation/index.ts')
  process.on('message', (options: GenerateOptions) => {
    run(generateScenario(options)).then(
      (report) => send({ report }),
      (error: unknown) => send({ error: errorStack(error) }),
    )
  })
}
