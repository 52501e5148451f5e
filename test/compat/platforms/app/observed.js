// Runs the backlog on a server, and also reports which cryptography verified it.
import { appendFileSync, readFileSync } from 'node:fs'
import { runBacklog } from './backlog.js'

// A file also gets the lines of other threads.
const report = (line) => appendFileSync(process.env.REPORT, `${line}\n`)
report('started')

export async function observeBacklog(network) {
  const exitCodes = []
  const helpers = []
  process.on('worker', (helper) => {
    helpers.push(helper)
    exitCodes.push(new Promise((resolve) => helper.on('exit', resolve)))
  })
  await runBacklog(network, report)
  // The event comes a tick after its thread has been created.
  await new Promise(setImmediate)
  for (const helper of helpers) {
    helper.ref()
    helper.postMessage(undefined)
  }
  const hasThreads = (await Promise.all(exitCodes)).includes(0)
  const hasSodium = readFileSync('/proc/self/maps', 'utf8').includes('sodium-native')
  // Only the native hash asks node:crypto for this encoding.
  const isNative = String(network.trust.sha256).includes('binary')
  report(`${isNative ? (hasSodium ? 'libsodium' : 'OpenSSL') : 'JavaScript'}${hasThreads ? ', threads' : ''}`)
}
