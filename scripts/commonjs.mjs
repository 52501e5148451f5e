// The package's entries for `require`. Each loads the ES modules, so that a program has each class once. A loader that cannot
// do so, such as Jest's, gets a CommonJS copy of the library instead. No condition of package.json identifies such a loader:
// Yarn's sets the same ones, and can. Tools that set `module-sync` or `module` skip these entries, and never see the copy.
import { createRequire } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { root } from './paths.mjs'

/** @param entries paths of the sources that programs import.
 *  @returns the files to write to `commonjs` in `to`, and the paths of all inputs. */
export async function commonJsOf(entries, { from, to }) {
  const { build, transform } = createRequire(import.meta.url)('esbuild')
  const folder = join(to, 'commonjs', 'copy')
  // The entries must share their code, and esbuild splits only ES modules. The dependencies are included, because they
  // are ES modules too. The neutral platform gets the portable cryptography.
  const { outputFiles, metafile } = await build({
    entryPoints: entries,
    outbase: from,
    outdir: folder,
    absWorkingDir: root,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'neutral',
    target: 'node26',
    chunkNames: 'shared/[hash]',
    external: ['node:*'],
    metafile: true,
    write: false,
    logLevel: 'warning',
  })
  const convert = async ({ path, text }) => {
    // Code that looks for the node's files starts from its twin among the ES modules.
    const twin = specifierOf(join(to, relative(folder, path)), path)
    const url = `require('node:url').pathToFileURL(require('node:path').join(__dirname, '${twin}')).href`
    const { code } = await transform(text, {
      format: 'cjs',
      define: { 'import.meta.url': 'importMetaUrl' },
      banner: `'use strict'${text.includes('import.meta.url') ? `\nconst importMetaUrl = ${url};` : ';'}`,
    })
    return { path, text: code }
  }
  const entryOf = (source) => {
    const name = relative(from, source).replace(/\.ts$/, '.js')
    const path = join(to, 'commonjs', name)
    const load = (base) => `  module.exports = require('${specifierOf(join(base, name), path)}')`
    return { path, text: ['try {', load(to), '} catch {', load(folder), '}', ''].join('\n') }
  }
  const files = [...entries.map(entryOf), ...(await Promise.all(outputFiles.map(convert)))]
  return { files, inputs: Object.keys(metafile.inputs) }
}

function specifierOf(path, importer) {
  return `./${relative(dirname(importer), path).replaceAll('\\', '/')}`
}
