// Runs kubectl, which has the operator's credentials and context.
import { execFile } from 'node:child_process'
import { errorCode } from '../../../util/errors.ts'
import { Failure } from '../../errors.ts'
import type { Terminal } from '../../terminal.ts'

/** Resolves with its output. @throws Failure with its error message. */
export type Kubectl = (args: readonly string[], input?: string) => Promise<string>

export function kubectlIn(namespace: string | undefined, env: Terminal['env']): Kubectl {
  const common = ['--request-timeout=30s', ...(namespace === undefined ? [] : [`--namespace=${namespace}`])]
  return (args, input = '') =>
    new Promise((resolve, reject) => {
      const child = execFile(
        'kubectl',
        [...args, ...common],
        { env, maxBuffer: 64 << 20 },
        (error, out, err) => {
          if (error === null) return resolve(out)
          const cause =
            errorCode(error) === 'ENOENT' ? 'not found; install it' : err.trim().split('\n').at(-1)
          reject(new Failure(`kubectl: ${cause || error.message}`))
        },
      )
      // It may exit without reading.
      child.stdin?.on('error', () => undefined).end(input)
    })
}
