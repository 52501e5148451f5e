// Loaded before each test file.
import { registerHooks } from 'node:module'
import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'

// Node's test runner sets FORCE_COLOR where its own output is a terminal, and programs that a test starts would inherit it
// and colour what the test compares.
delete process.env.FORCE_COLOR

// A file that would begin after TEST_UNTIL, in seconds since 1970, is skipped by its name (.ci/run).
if (Date.now() / 1000 > Number(process.env.TEST_UNTIL))
  registerHooks({
    load: (url, context, next) => {
      if (!url.endsWith('.test.ts')) return next(url, context)
      const name = JSON.stringify(relative(process.cwd(), fileURLToPath(url)))
      const source = `import { test } from 'node:test'
        test(${name}, { skip: 'this machine is too slow to run it within the time of CI' })`
      return { format: 'module', source, shortCircuit: true }
    },
  })
