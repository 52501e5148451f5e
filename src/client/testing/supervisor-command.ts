// The file and the environment with which the supervisor of a temporary network starts.
import { existsSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** An option in `NODE_OPTIONS` that installs Yarn's Plug'n'Play. Yarn quotes a path that has spaces. */
const plugAndPlay =
  /--(?:require|import|experimental-loader)[ =](?:"[^"]*\.pnp\.[\w.]+"|[^\s"]*\.pnp\.[\w.]+(?!\S))/g

/** @throws Error in a bundle, which has the library but not the node. */
export function supervisorFile(): string {
  return ownFile(`../../cli/commands/devnet/supervisor${extname(String(import.meta.url))}`)
}

/** Leaves out the settings of the application under test, and the loaders and debuggers of its test runner. Yarn's loaders
 *  stay, because without them the nodes would find no package. */
export function supervisorEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const isForeign = (name: string) => /^(DISEQ_|NODE_(OPTIONS|V8_COVERAGE|TEST_CONTEXT)$)/.test(name)
  const kept = Object.fromEntries(Object.entries(env).filter(([name]) => !isForeign(name)))
  const loaders = env.NODE_OPTIONS?.match(plugAndPlay)
  if (!loaders) return kept
  // Yarn unpacks this package (`preferUnplugged`), so Node can read the file without Yarn's help.
  const preload = `--require ${JSON.stringify(ownFile('keep-open.cjs'))}`
  return { ...kept, NODE_OPTIONS: [preload, ...loaders].join(' ') }
}

/** @param path relative to this folder. */
function ownFile(path: string): string {
  const here = String(import.meta.url)
  const file = here.startsWith('file:') ? join(fileURLToPath(here), '..', path) : undefined
  if (file !== undefined && existsSync(file)) return file
  throw new Error("startNetwork: the node's files are missing; in a bundle, mark diseq/testing as external")
}
