// `npm run pack:client`: assembles the package `diseq-client` in a temporary folder, and packs it. Arguments go to `npm pack`.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from './build.mjs'
import { withImports } from './bundle.mjs'
import { compile, writeFiles } from './compile.mjs'
import { clientManifest, entriesOf, readManifest } from './manifest.mjs'
import { npmCommand, root } from './paths.mjs'

const manifest = clientManifest()
const roots = [
  ...entriesOf(manifest).map((name) => join('src', name)),
  // The user's runtime or bundler chooses one of these.
  ...new Set(Object.values(readManifest().imports['#crypto'])),
  // No file imports the entry point of the helper threads.
  'src/core/crypto/native/verify-helper.ts',
]
/** Files that the package has unchanged, by their name in it. */
const copies = { 'README.md': 'scripts/client-readme.md', LICENSE: 'LICENSE', contracts: 'contracts' }

// The types come from the ordinary build.
await build()
using folder = mkdtempDisposableSync(join(tmpdir(), 'diseq-client-'))
const sources = await withImports(roots.map((path) => join(root, path)))
writeFiles([
  ...(await compile(manifest, { sources, declarations: join(root, 'dist'), to: join(folder.path, 'dist') })),
  { path: join(folder.path, 'package.json'), text: `${JSON.stringify(manifest, null, 2)}\n` },
])
for (const [name, path] of Object.entries(copies))
  cpSync(join(root, path), join(folder.path, name), { recursive: true })

const { command, args, shell } = npmCommand(['pack', folder.path, ...process.argv.slice(2)])
const { status, error } = spawnSync(command, args, { cwd: process.env.INIT_CWD, stdio: 'inherit', shell })
if (error !== undefined) throw error
process.exitCode = status ?? 1
