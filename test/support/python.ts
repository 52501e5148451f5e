// The Python programs that the package ships.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const pythonFolder = fileURLToPath(new URL('../../python', import.meta.url))
export const pythonVerifier = fileURLToPath(new URL('../../python/diseq_verify.py', import.meta.url))
export const pythonVectorRunner = fileURLToPath(new URL('../interop/vectors.py', import.meta.url))

/** The reason to skip a test that needs Python; false if there is none. */
export function lacksPython(): string | false {
  const check = 'import sys; sys.exit(sys.version_info < (3, 15))'
  return spawnSync('python3', ['-c', check]).status !== 0 && 'python3 is missing, or older than 3.15'
}

/** A virtual environment with the dependencies of the package `diseq`, for a machine whose python3 lacks them. */
const environment = fileURLToPath(new URL('../../node_modules/.cache/python', import.meta.url))
export const cachedPython = join(environment, 'bin', 'python')

let found: { readonly python: string | undefined } | undefined

/** An interpreter that can import the package from the checkout: `PYTHON`, python3, or `cachedPython`, which this
 *  installs if it must. */
export function clientPython(): string | undefined {
  const check = 'import sys, aiohttp, cryptography; sys.exit(sys.version_info < (3, 15))'
  const works = (python: string) => spawnSync(python, ['-c', check]).status === 0
  found ??= {
    python: [process.env.PYTHON ?? 'python3', cachedPython].find(works) ?? [install()].find(works),
  }
  return found.python
}

function install(): string {
  mkdirSync(dirname(environment), { recursive: true })
  const own = mkdtempSync(`${environment}-`)
  spawnSync('python3', ['-m', 'venv', own])
  const pip = ['-m', 'pip', 'install', '--retries=0', 'aiohttp', 'cryptography']
  // Another test may be doing the same.
  if (spawnSync(join(own, 'bin', 'python'), pip).status === 0 && !existsSync(environment))
    renameSync(own, environment)
  rmSync(own, { recursive: true, force: true })
  return cachedPython
}

/** The reason to skip a test that imports the package `diseq` from the checkout; false if there is none. */
export function lacksPythonClient(): string | false {
  return (
    clientPython() === undefined &&
    'Python 3.15 is not installed, or pip cannot install aiohttp and cryptography'
  )
}
