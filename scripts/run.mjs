// `npm start` and the test scripts for a fresh clone: installs and builds missing parts, then runs them
// with the pinned Node. Needs only npm and Node.
import { spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from './build.mjs'
import { installWhatIsMissing } from './install.mjs'
import { builtMain, currentNode, root } from './paths.mjs'
import { runCompat } from './test-compat.mjs'
import { runTests } from './tests.mjs'

const [task, ...given] = process.argv.slice(2)
// zsh passes a comment on that was pasted with the command.
const args = given.includes('#') ? given.slice(0, given.indexOf('#')) : given

// npm keeps options for itself, and passes only their values on.
if (task === 'start' && args[0]?.startsWith('-') === false) {
  console.error(
    `npm consumed an option and passed on only "${args[0]}"; put -- before all options: npm start -- --base-http-port 8180`,
  )
  process.exit(2)
}

switch (task) {
  case 'start':
    await installWhatIsMissing()
    await build()
    await startDevnet()
    break
  case 'unit':
  case 'test':
  case 'test:full':
  case 'test:part':
  case 'test:long':
    await installWhatIsMissing()
    process.exitCode = await runTests(task, args)
    break
  case 'test:compat':
    await installWhatIsMissing()
    process.exitCode = await runCompat(args)
    break
  default:
    console.error(
      `Unknown task "${task ?? ''}": expected start, unit, test, test:full, test:part, test:compat or test:long.`,
    )
    process.exitCode = 2
}

/** Passes signals on to the network and waits for its end, because it has four databases to close. A terminal sends
 *  Ctrl-C to the whole group, and devnet ignores the echo of the first signal. The channel tells devnet that this
 *  process is gone, if it was killed. */
async function startDevnet() {
  const { isAbandoned, untilAbandoned } = await import(
    pathToFileURL(join(dirname(builtMain), 'starters.js')).href
  )
  if (isAbandoned(process.env)) {
    process.exitCode = 1
    return
  }
  const child = spawn(currentNode(), [builtMain, 'devnet', ...args], {
    cwd: root,
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
  // When npm is told to end, it ends only its shell; when it is killed, it ends nothing.
  void untilAbandoned(process.env).then(() => child.kill('SIGTERM'))
  child.on('error', (error) => {
    console.error(`Could not start Node (${error.message}); delete node_modules and run npm start again.`)
    process.exitCode = 1
  })
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? (signal === 'SIGINT' ? 130 : 1)
  })
}
