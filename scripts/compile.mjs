// What both packages have in dist/: ES modules, the entries for `require`, types, licence texts and the SBOM.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { bundle } from './bundle.mjs'
import { commonJsOf } from './commonjs.mjs'
import { declarationsOf } from './declarations.mjs'
import { entriesOf } from './manifest.mjs'
import { createNotices } from './notices.mjs'
import { root } from './paths.mjs'

/** @param manifest names the package's entry points, and the dependencies that are not bundled.
 *  @param sources paths of the files to compile.
 *  @param declarations a folder with the types of the entry points.
 *  @param otherInputs paths of the files that the package bundles in some other way, which need notices too.
 *  @returns the files to write below `to`. */
export async function compile(manifest, { sources, declarations, otherInputs = [], to }) {
  const from = join(root, 'src')
  const entries = entriesOf(manifest)
  const modules = await bundle(sources, { from, to, external: Object.keys(manifest.dependencies ?? {}) })
  const commonJs = await commonJsOf(
    entries.map((name) => join(from, name)),
    { from, to },
  )
  const types = entries.map((name) => name.replace(/\.ts$/, '.d.ts'))
  return [
    ...modules.files,
    ...commonJs.files,
    ...createNotices([...modules.inputs, ...commonJs.inputs, ...otherInputs], { manifest, to }),
    ...declarationsOf(types, { from: declarations, to }),
  ]
}

export function writeFiles(files) {
  for (const { path, text } of files) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
}
