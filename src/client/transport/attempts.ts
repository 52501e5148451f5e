// The one place that decides whether a node's failure is reported (protocol CL5). An attempt returns its failure, and every
// failure is reported unless the operation ends by throwing it.
import { Cancelled, ClientError, failuresOf } from './errors.ts'
import type { FailureReports } from './reports.ts'

interface Reporting {
  readonly endpoints: { readonly reports: FailureReports }
}

export class Attempts {
  readonly #reports: FailureReports
  #unreported: ClientError[] = []

  constructor({ endpoints }: Reporting) {
    this.#reports = endpoints.reports
  }

  /** @throws any error that is no ClientError. */
  async run<T>(attempt: () => Promise<T>): Promise<T | ClientError> {
    try {
      return await attempt()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return this.add(error)
    }
  }

  /** Records a failure that no attempt has thrown. */
  add(error: ClientError): ClientError {
    // Two errors are not the node's fault: a cancelled call, and a 412, which means that the request named another node.
    const isOfNode = !(error instanceof Cancelled) && error.status !== 412
    if (isOfNode) this.#unreported.push(...failuresOf(error))
    return error
  }

  /** Passes the recorded failures to `FailureReports`. Call it before pausing for a retry, or the application would not
   *  learn of an outage until the operation ends.
   *  @param thrown the error that the operation throws. That failure is not reported, because the caller sees it anyway. */
  report(thrown?: unknown): void {
    const isThrown = ({ node, code }: ClientError) =>
      thrown instanceof ClientError && thrown.node === node && thrown.code === code
    for (const error of this.#unreported.splice(0)) if (!isThrown(error)) this.#reports.noteFailure(error)
  }
}

/** Runs an operation, and reports the failures of its attempts when it ends. */
export async function attempting<T>(
  context: Reporting,
  operation: (attempts: Attempts) => Promise<T>,
): Promise<T> {
  const attempts = new Attempts(context)
  try {
    return await operation(attempts)
  } catch (error) {
    attempts.report(error)
    throw error
  } finally {
    attempts.report()
  }
}

/** One attempt whose failure the client works around. */
export function tolerate<T>(context: Reporting, attempt: () => Promise<T>): Promise<T | ClientError> {
  return attempting(context, (attempts) => attempts.run(attempt))
}

/** Like `tolerate`, for a failure that is known already. */
export function workAround(context: Reporting, error: ClientError): void {
  const attempts = new Attempts(context)
  attempts.add(error)
  attempts.report()
}
