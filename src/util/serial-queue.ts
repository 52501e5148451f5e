/** Runs jobs one at a time, in order. A job's failure reaches only its own caller. */
export class SerialQueue {
  /** Resolves when all jobs so far have settled. */
  settled: Promise<unknown> = Promise.resolve()

  run<T>(job: () => T | Promise<T>): Promise<T> {
    const result = this.settled.then(job)
    this.settled = result.catch(() => undefined)
    return result
  }
}
