// Compiles src/ to dist/. Each source file stays a file, and the packages that it imports are bundled into shared chunks, so
// that installing `diseq` brings some thirty packages instead of 240. manifest.mjs lists the packages that stay external.
import { createRequire } from 'node:module'
import { basename, join } from 'node:path'
import { root } from './paths.mjs'

const shelf = 'bundled'
/** CommonJS packages call `require`. One file has esbuild's stand-in for it, which looks for the real one. */
const requireLine =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);\n"

/** @param sources paths of our files, including all that they import. @param external names of the packages not to bundle.
 *  @returns the files to write, and the paths of all inputs. */
export async function bundle(sources, { from, to, external }) {
  const { build } = createRequire(import.meta.url)('esbuild')
  const { outputFiles, metafile } = await build({
    entryPoints: sources,
    outbase: from,
    outdir: to,
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    chunkNames: `${shelf}/[hash]`,
    external,
    plugins: [{ name: 'own files', setup: (own) => keepOwnFiles(own, from) }],
    metafile: true,
    write: false,
    logLevel: 'warning',
  })
  const standIn = outputFiles.find(
    ({ path, text }) => path.includes(shelf) && text.includes('var __require ='),
  )
  const name = basename(standIn?.path ?? '')
  const files = outputFiles.map(({ path, text: unescaped }) => {
    const text = asAscii(unescaped)
    if (path === standIn?.path) return { path, text: requireLine + text }
    // esbuild makes each file import the stand-in, also those for browsers, which use nothing of it.
    return { path, text: text.replace(new RegExp(`^import "[./]*${shelf}/${name}";\\n`, 'm'), '') }
  })
  return { files, inputs: Object.keys(metafile.inputs) }
}

/** The paths of these source files, and of all of ours that they import, directly or indirectly. */
export async function withImports(sources) {
  const { build } = createRequire(import.meta.url)('esbuild')
  const { metafile } = await build({
    entryPoints: sources,
    outdir: 'unused',
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
    logLevel: 'warning',
  })
  return Object.keys(metafile.inputs).map((path) => join(root, path))
}

/** V8 keeps each source in memory, at two bytes per character if any is not ASCII. esbuild escapes those in strings, but not
 *  in comments and regular expressions. */
function asAscii(text) {
  return text.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Leaves imports between our files as they are, but for the ending. Whoever loads `#crypto` chooses its file. */
function keepOwnFiles({ onResolve }, folder) {
  onResolve({ filter: /^#crypto$/ }, () => ({ path: '#dist/crypto', external: true }))
  onResolve({ filter: /^\.\.?\// }, ({ path, importer }) =>
    importer.startsWith(folder) ? { path: path.replace(/\.ts$/, '.js'), external: true } : undefined,
  )
}
