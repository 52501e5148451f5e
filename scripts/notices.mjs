// Licence texts and a CycloneDX SBOM for the third-party code in dist/, which scanners cannot find in node_modules.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readManifest } from './manifest.mjs'
import { root } from './paths.mjs'

/** Tells the text of a licence from a file that only links to one. */
const grant =
  /Permission is hereby granted|Permission to use, copy|Redistribution and use|TERMS AND CONDITIONS/
/** Standard texts in scripts/licenses, for packages that ship none. */
const standardLicences = ['Apache-2.0', 'MIT']

/** @param inputs paths of all files that were bundled, relative to the root. @param manifest of the package that ships them.
 *  @returns the files to write below `to`. */
export function createNotices(inputs, { manifest, to }) {
  const bundled = readPackages(
    inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []),
  )
  const installed = Object.keys(manifest.dependencies ?? {}).map((name) => `node_modules/${name}`)
  const all = readPackages([...bundled.map(({ folder }) => folder), ...installed])
  return [
    { path: join(to, 'bundled', 'LICENSES.txt'), text: formatLicences(bundled) },
    { path: join(to, 'sbom.cdx.json'), text: `${JSON.stringify(createSbom(manifest, all), null, 2)}\n` },
  ]
}

/** One entry for each name and version, sorted. */
function readPackages(folders) {
  const packages = [...new Set(folders)].sort().map((folder) => ({ ...readManifest(folder), folder }))
  const byId = new Map(packages.map((each) => [`${each.name} ${each.version}`, each]))
  return [...byId.keys()].sort().map((id) => byId.get(id))
}

function formatLicences(packages) {
  const needed = new Set()
  const entries = packages.map(({ name, version, license, author, folder }) => {
    const texts = readdirSync(join(root, folder))
      .filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
      .sort()
      .map((file) => readFileSync(join(root, folder, file), 'utf8').trim())
    if (!texts.some((text) => grant.test(text))) {
      const chosen = standardLicences.find((id) => String(license).split(' OR ').includes(id))
      if (chosen === undefined)
        throw new Error(`${name} ships no licence text, and scripts/licenses has none for ${license}`)
      needed.add(chosen)
      texts.push(
        `Copyright (c) ${author?.name ?? (author || `the authors of ${name}`)}`,
        `Distributed under the ${chosen} licence, whose text is at the end of this file.`,
      )
    }
    return [`${name} ${version} (${license})`, ...texts.filter((text) => text !== '')].join('\n\n')
  })
  const standard = [...needed]
    .sort()
    .map((id) => `${id}\n\n${readFileSync(join(root, 'scripts', 'licenses', `${id}.txt`), 'utf8').trimEnd()}`)
  return `${[...entries, ...standard].join(`\n\n${'-'.repeat(80)}\n\n`)}\n`
}

/** Has no timestamp or serial number, so that builds are reproducible. */
function createSbom(manifest, packages) {
  // DISEQ is in no registry, where its name may belong to another package.
  const own = createComponent(manifest, manifest.bin ? 'application' : 'library', 'generic')
  const components = [
    ...packages.map((each) => createComponent(each, 'library', 'npm')),
    ...packages.flatMap(nativeLibrariesIn).map((each) => createComponent(each, 'library', 'generic')),
  ]
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: own },
    components,
    dependencies: [{ ref: own.purl, dependsOn: components.map(({ purl }) => purl) }],
  }
}

/** The C and C++ libraries in a package's prebuilt binaries. */
function nativeLibrariesIn({ name, folder }) {
  const find = (path, pattern) => readFileSync(join(root, folder, path), 'latin1').match(pattern)[1]
  if (name === 'sodium-native')
    return [{ name: 'libsodium', version: find('CMakeLists.txt', /libsodium#(\w+)/), license: 'ISC' }]
  if (name !== 'classic-level') return []
  const version = find('deps/leveldb/leveldb.gyp', /"ldbversion": "([\d.]+)"/)
  return [
    { name: 'leveldb', version, license: 'BSD-3-Clause' },
    // Its copy in classic-level states no reliable version.
    { name: 'snappy', license: 'BSD-3-Clause' },
  ]
}

function createComponent({ name, version, license }, type, ecosystem) {
  const purl = `pkg:${ecosystem}/${name.replace('@', '%40')}${version === undefined ? '' : `@${version}`}`
  return { type, 'bom-ref': purl, name, version, purl, licenses: [{ expression: license }] }
}
