// The `diseq` command that tests start. Importing this file rebuilds dist/ if the sources have changed.
import { fileURLToPath } from 'node:url'
import { build, isBuilt } from '../../scripts/build.mjs'

if (!isBuilt()) await build()

/** The built program: what users run, and it starts faster than the sources. */
export const commandFile = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
/** For tests that patch the sources in the child process. */
export const sourceCommandFile = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))
/** A flag for Node that makes either start faster. */
export const quickImports = `--import=${new URL('../../scripts/test-resolve.mjs', import.meta.url)}`
