// The Python programs that the package ships.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

export const pythonFolder = fileURLToPath(new URL('../../python', import.meta.url))
export const pythonVerifier = fileURLToPath(new URL('../../python/diseq_verify.py', import.meta.url))
export const pythonVectorRunner = fileURLToPath(new URL('../interop/vectors.py', import.meta.url))

/** The reason to skip a test that needs Python, and perhaps a module; false if there is none. */
export function lacksPython(module = 'sys'): string | false {
  if (spawnSync('python3', ['-c', `import ${module}`]).status === 0) return false
  return module === 'sys' ? 'python3 is not installed' : `python3 with ${module} is not installed`
}

/** The reason to skip a test that imports the package `diseq` from the checkout; false if there is none. */
export function lacksPythonClient(): string | false {
  const check = 'import sys, cryptography; sys.exit(sys.version_info < (3, 10))'
  return spawnSync('python3', ['-c', check]).status !== 0 && 'Python 3.10 with cryptography is not installed'
}
