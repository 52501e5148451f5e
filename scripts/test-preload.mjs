// Loaded before each test file, to save CPU time.
//
// node:test tracks every promise to attribute uncaught errors to tests, which is a third of a simulation's CPU time. It has
// no option for that, so this sets `trackPromises: false` on its hook. After an `await`, the functions of node:test therefore
// belong to the file, not to the current suite or test. So does an uncaught error, of which node:test prints no stack.
import { createHook } from 'node:async_hooks'
import { isMainThread } from 'node:worker_threads'

const untracked = createHook({ trackPromises: false })
const flag = Object.getOwnPropertySymbols(untracked).find((symbol) => untracked[symbol] === true)

// Worker threads inherit this module, and must fail as they do outside tests.
if (isMainThread && flag !== undefined) {
  Object.defineProperty(Object.getPrototypeOf(untracked), flag, { get: () => true, set: () => {} })
  process.on('uncaughtExceptionMonitor', (error) => console.error(error))
  process.on('unhandledRejection', (error) => {
    console.error(error)
    process.exitCode = 1
  })
}
