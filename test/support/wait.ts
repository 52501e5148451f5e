// Tests wait for conditions, never for a fixed time.
import { AssertionError } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { defer, type TestScope } from './scope.ts'

/** Only a failing test waits this long, so the deadline allows for a machine that is many times overloaded. */
export const deadlineMs = 180_000
const pollMinMs = 5
const pollMaxMs = 250

const logSources = new Set<() => string>()

/** Adds a log to the error of every `waitFor` that times out during this test or, without a scope, in this process. */
export function attachLog(read: () => string, scope?: TestScope): void {
  logSources.add(read)
  if (scope !== undefined) defer(scope, () => logSources.delete(read))
}

/** Polls until `condition` returns a truthy value, and resolves with that value. An error, such as a refused
 *  connection, counts as "not yet", but a failed assertion ends the wait.
 *  @param options.hasProgressed restarts the deadline whenever it returns true.
 *  @throws at the deadline, with the last error and the logs of the test's nodes and processes. */
export async function waitFor<T>(
  description: string,
  condition: () => T | Promise<T>,
  { timeoutMs = deadlineMs, hasProgressed = (): boolean => false } = {},
): Promise<Exclude<T, false | null | undefined>> {
  const startedAt = performance.now()
  let deadline = startedAt + timeoutMs
  for (;;) {
    let lastError = ''
    try {
      const value = await condition()
      if (value) return value as Exclude<T, false | null | undefined>
    } catch (error) {
      if (error instanceof AssertionError) throw error
      lastError = ` (${error})`
    }
    const now = performance.now()
    if (hasProgressed()) deadline = now + timeoutMs
    if (now > deadline) {
      const logs = [...logSources].map((read) => read()).filter((log) => log !== '')
      throw new Error(
        `timed out after ${timeoutMs / 1000} s waiting until ${description}${lastError}\n${logs.join('\n')}`,
      )
    }
    // Backs off, so that polling takes little CPU time from the nodes.
    await sleep(Math.min(pollMaxMs, Math.max(pollMinMs, (now - startedAt) / 10)))
  }
}
