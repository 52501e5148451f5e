// Makes dist/ from src/ if it does not match the sources. `npm ci` calls it as `prepare`.
import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { compile, writeFiles } from './compile.mjs'
import { readManifest, shippedManifest } from './manifest.mjs'
import { builtMain, currentNode, root, toolPath } from './paths.mjs'

const sources = join(root, 'src')
const output = join(root, 'dist')
/** Code for browsers, which is bundled instead of compiled file by file. */
const page = join(sources, 'explorer')
const stamp = join(output, '.build.json')
const settings = [
  'tsconfig.json',
  'tsconfig.build.json',
  'package.json',
  'package-lock.json',
  'scripts/bundle.mjs',
  'scripts/commonjs.mjs',
  'scripts/compile.mjs',
  'scripts/declarations.mjs',
  'scripts/manifest.mjs',
  'scripts/notices.mjs',
]

/** Whether dist/ matches the sources. */
export function isBuilt(state = stateOfSources()) {
  return existsSync(builtMain) && existsSync(stamp) && readFileSync(stamp, 'utf8') === state
}

/** Builds missing or outdated files. Exits with 1 if it cannot. */
export async function build() {
  if (!existsSync(sources)) return
  const state = stateOfSources()
  if (isBuilt(state)) {
    linkCommand()
    return
  }
  const compiler = toolPath('typescript', 'bin', 'tsc')
  if (!existsSync(compiler)) {
    console.error(
      `DISEQ is not built, because its devDependencies are missing: run "npm ci" in ${root} first.`,
    )
    if (isInstallingDependencies()) return
    process.exit(1)
  }
  console.error('Building (src -> dist) …')
  // A failed build leaves no stamp, so the next call builds again.
  rmSync(stamp, { force: true })
  const declarations = mkdtempSync(join(tmpdir(), 'diseq-types-'))
  const { status } = spawnSync(
    currentNode(),
    [compiler, '-p', 'tsconfig.build.json', '--outDir', declarations],
    { cwd: root, stdio: ['ignore', 2, 2] },
  )
  if (status !== 0) {
    rmSync(declarations, { recursive: true, force: true })
    console.error('The build failed: see the compiler errors above.')
    process.exit(1)
  }
  const own = filesIn(sources).filter((path) => path.endsWith('.ts') && !path.startsWith(page))
  const explorer = bundlePage()
  const files = [
    ...(await compile(shippedManifest(), {
      sources: own,
      declarations,
      otherInputs: explorer.inputs,
      to: output,
    })),
    ...explorer.files,
  ]
  rmSync(declarations, { recursive: true })
  writeFiles(files)
  removeOthers([...files.map(({ path }) => path), ...copyAssets()])
  chmodSync(builtMain, 0o755)
  linkCommand()
  writeFileSync(stamp, state)
}

/** Whether this runs as `prepare` of an install in the checkout itself, such as `npm ci --omit=dev`, which must not fail.
 *  Every other caller expects the code: `npm pack`, `npm link`, and an install of the checkout elsewhere. */
function isInstallingDependencies() {
  const { npm_lifecycle_event, npm_command = 'install', npm_config_global, npm_config_location } = process.env
  const project = process.env.npm_config_local_prefix ?? process.env.INIT_CWD ?? root
  return (
    npm_lifecycle_event === 'prepare' &&
    ['ci', 'install'].includes(npm_command) &&
    npm_config_global !== 'true' &&
    npm_config_location !== 'global' &&
    realpathSync(project) === realpathSync(root)
  )
}

/** The page at `/`, as the node serves it: one script, the thread that checks proofs, and one style sheet. */
function bundlePage() {
  const target = join(output, 'explorer')
  // Without devDependencies this bundler is missing, and so is the compiler. Then nothing is built.
  const { buildSync } = createRequire(import.meta.url)('esbuild')
  const { outputFiles, metafile } = buildSync({
    entryPoints: {
      app: join(page, 'main.tsx'),
      checker: join(page, 'data', 'worker.ts'),
      style: join(page, 'style.css'),
    },
    outdir: target,
    absWorkingDir: root,
    bundle: true,
    minify: true,
    format: 'iife',
    target: 'es2022',
    tsconfig: join(page, 'tsconfig.json'),
    legalComments: 'none',
    metafile: true,
    write: false,
    logLevel: 'warning',
  })
  const html = { path: join(target, 'index.html'), text: readFileSync(join(page, 'index.html'), 'utf8') }
  return { files: [...outputFiles, html], inputs: Object.keys(metafile.inputs) }
}

/** Makes `npx diseq` and `npx diseq-verify` work in the checkout, because npm links only commands of dependencies. */
function linkCommand() {
  if (process.platform === 'win32') return
  for (const [name, path] of Object.entries(readManifest().bin)) {
    const link = join(root, 'node_modules', '.bin', name)
    rmSync(link, { force: true })
    symlinkSync(relative(dirname(link), join(root, path)), link)
  }
}

/** Names, sizes and dates of all files that the build reads. */
function stateOfSources() {
  const files = [...filesIn(sources), ...settings.map((name) => join(root, name))]
  const rows = files.map((path) => {
    const { size, mtimeMs } = statSync(path)
    return [relative(root, path), size, mtimeMs]
  })
  return JSON.stringify(rows)
}

/** Removes files of earlier builds. Imports would still find them, and a package would contain them. */
function removeOthers(made) {
  const isMade = new Set(made)
  for (const path of filesIn(output)) if (!isMade.has(path)) rmSync(path)
}

/** Copies files that the compiler ignores. Returns their places. */
function copyAssets() {
  const assets = filesIn(sources).filter((path) => !/\.(ts|md)$/.test(path) && !path.startsWith(page))
  return assets.map((path) => {
    const target = join(output, relative(sources, path))
    mkdirSync(dirname(target), { recursive: true })
    copyFileSync(path, target)
    return target
  })
}

function filesIn(folder) {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath ?? entry.path, entry.name))
    .sort()
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await build()
