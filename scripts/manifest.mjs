// The manifests of the two packages, as the tarballs and the image ship them. The repository's package.json lists every
// runtime dependency. The build bundles those that a shipped manifest does not list into dist/.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './paths.mjs'

/** Dependencies that `diseq` does not bundle: native addons, and those that the browser entry points import. */
const unbundled = ['@noble/curves', '@noble/hashes', 'classic-level', 'sodium-native']

export function readManifest(folder = '.') {
  return JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
}

/** The manifest of `diseq`: the node, the command and the library. */
export function shippedManifest() {
  const { scripts, dependencies, devDependencies: _, allowScripts: __, ...rest } = readManifest()
  return {
    ...rest,
    // The other scripts need the sources.
    scripts: { preinstall: scripts.preinstall },
    dependencies: Object.fromEntries(unbundled.map((name) => [name, dependencies[name]])),
  }
}

/** The manifest of `diseq-client`: the library without `diseq/testing`, which needs the node. */
export function clientManifest() {
  const whole = readManifest()
  const { './testing': _, ...exports } = whole.exports
  const { testing: __, ...typePaths } = whole.typesVersions['*']
  const shared = ['version', 'keywords', 'license', 'type', 'main', 'types', 'engines']
  return {
    name: 'diseq-client',
    description: 'The client library of DISEQ, a distributed message sequencer',
    ...Object.fromEntries(shared.map((field) => [field, whole[field]])),
    exports,
    imports: { '#dist/crypto': whole.imports['#dist/crypto'] },
    typesVersions: { '*': typePaths },
    sideEffects: false,
    peerDependencies: { 'sodium-native': `^${whole.dependencies['sodium-native']}` },
    peerDependenciesMeta: { 'sodium-native': { optional: true } },
  }
}

/** The source files of the entry points that a manifest exports, relative to src/. */
export function entriesOf({ exports }) {
  return Object.values(exports).flatMap(
    (entry) => entry.default?.replace(/^\.\/dist\/(.*)\.js$/, '$1.ts') ?? [],
  )
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href)
  console.log(JSON.stringify(shippedManifest(), null, 2))
