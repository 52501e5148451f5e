// Runs `npm ci` if node_modules does not match package-lock.json. It runs before anything is installed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { npmCommand, root } from './paths.mjs'
import { Progress } from './progress.mjs'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP']

/** Runs `npm ci` unless every locked package is installed in its version. Exits with npm's code if that fails. */
export async function installWhatIsMissing() {
  if (isInstalled()) return
  const wanted = neededFiles()
  console.error(`Installing ${wanted.length} packages with npm ci (first run only; takes a minute or two) …`)
  const { command, args, shell } = npmCommand([
    'ci',
    '--loglevel=error',
    '--no-audit',
    '--no-fund',
    '--no-progress',
  ])
  const npm = spawn(command, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'], shell })
  const progress = new Progress(process.stderr)
  for (const output of [npm.stdout, npm.stderr])
    output.on('data', (text) => {
      progress.clear()
      process.stderr.write(text)
    })
  // Left to itself, npm goes on for minutes after a signal, and then deletes what the next start has installed.
  const stop = (signal) => {
    npm.once('exit', () => {
      progress.end()
      console.error('Stopped. The next start will reinstall.')
      process.exit(128 + constants.signals[signal])
    })
    npm.kill('SIGKILL')
  }
  for (const signal of signals) process.on(signal, stop)
  const count = setInterval(() => {
    const there = wanted.filter((path) => existsSync(path)).length
    const next = there === wanted.length ? '; npm is fetching Node and building DISEQ' : ''
    progress.show(`${there} of ${wanted.length} packages installed${next}`)
  }, 500)
  const [status] = await once(npm, 'close').catch(({ message }) => [message])
  clearInterval(count)
  for (const signal of signals) process.off(signal, stop)
  progress.end()
  if (status !== 0) {
    console.error(`npm ci failed (${status}; see above); fix the cause, then run it manually.`)
    process.exit(typeof status === 'number' ? status : 1)
  }
}

/** Compares npm's record of its last install with the lock file, and looks whether the packages are still there. Dates
 *  would mislead after a checkout. */
function isInstalled() {
  const wanted = packagesOf(join(root, 'package-lock.json'))
  const installed = packagesOf(join(root, 'node_modules', '.package-lock.json'))
  if (wanted === undefined || installed === undefined) return false
  for (const [path, { version, optional }] of Object.entries(wanted)) {
    if (path === '') continue
    const found = installed[path]
    // Missing optional packages are for other platforms. The one for this platform is installed with the rest.
    if (found === undefined ? optional !== true : found.version !== version) return false
  }
  return existsSync(join(root, 'node_modules', '.bin')) && neededFiles().every((path) => existsSync(path))
}

/** A file of each package that every platform needs. */
function neededFiles() {
  return Object.entries(packagesOf(join(root, 'package-lock.json')) ?? {}).flatMap(([path, { optional }]) =>
    path === '' || optional === true ? [] : join(root, path, 'package.json'),
  )
}

function packagesOf(path) {
  if (!existsSync(path)) return undefined
  try {
    return JSON.parse(readFileSync(path, 'utf8')).packages
  } catch (error) {
    console.error(`${path} is unreadable (${error.message}); reinstalling.`)
    return undefined
  }
}
