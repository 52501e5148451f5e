// Runs kubectl, which has the operator's credentials and context.
import { execFile } from 'node:child_process'
import { errorCode } from '../../../util/errors.ts'
import { Failure } from '../../errors.ts'
import type { Terminal } from '../../terminal.ts'

/** Resolves with its output. @throws Failure with its error message. */
export type Kubectl = (args: readonly string[], input?: string) => Promise<string>

/** @param timeoutMs limits the process, because `--request-timeout` makes kubectl ignore a pod's in-cluster settings. The
 *  default leaves time for a login in the browser, and for kubectl's own ten retries of an eviction, 10 s apart. */
export function kubectlIn(namespace: string | undefined, env: Terminal['env'], timeoutMs = 180_000): Kubectl {
  const common = namespace === undefined ? [] : [`--namespace=${namespace}`]
  const options = { env, maxBuffer: 64 << 20, timeout: timeoutMs }
  return (args, input = '') =>
    new Promise((resolve, reject) => {
      const child = execFile('kubectl', [...args, ...common], options, (error, out, err) => {
        if (error === null) return resolve(out)
        if (errorCode(error) === 'ENOENT') return reject(new Failure('kubectl: not found; install it'))
        const cause = error.killed ? `no answer within ${timeoutMs / 1_000} s\n${err}` : err
        reject(new Failure(`kubectl: ${summaryOf(cause) || error.message}`))
      })
      // It may exit without reading.
      child.stdin?.on('error', () => undefined).end(input)
    })
}

/** Joins kubectl's error output, without its log lines and repetitions. The last line is not enough: a credential plugin
 *  prints the cause first, and kubectl may end with a link. */
function summaryOf(text: string): string {
  const lines = text.split('\n').map((line) => line.trim())
  return [...new Set(lines)].filter((line) => line !== '' && !/^[IWE]\d{4} /.test(line)).join('; ')
}
