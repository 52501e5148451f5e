// Loaded before each test file. It removes two costs of Node that no test needs.
import { createHook } from 'node:async_hooks'
import { registerHooks } from 'node:module'

// node:test tracks every promise to attribute uncaught errors to tests, which is a third of a simulation's CPU time. It has
// no option for that, so this sets `trackPromises: false` on its hook. After an `await`, the functions of node:test therefore
// belong to the file, not to the current suite or test. So does an uncaught error, of which node:test prints no stack.
const untracked = createHook({ trackPromises: false })
const flag = Object.getOwnPropertySymbols(untracked).find((symbol) => untracked[symbol] === true)
if (flag !== undefined)
  Object.defineProperty(Object.getPrototypeOf(untracked), flag, { get: () => true, set: () => {} })
process.on('uncaughtExceptionMonitor', (error) => console.error(error))
process.on('unhandledRejection', (error) => {
  console.error(error)
  process.exitCode = 1
})

// Node resolves each of several thousand imports with system calls and a parse of package.json. Ours need neither.
const own = new URL('..', import.meta.url).href
registerHooks({
  resolve: (specifier, context, next) =>
    /^\.\.?\/.*\.ts$/.test(specifier) && context.parentURL?.startsWith(own)
      ? { url: new URL(specifier, context.parentURL).href, format: 'module-typescript', shortCircuit: true }
      : next(specifier, context),
})
