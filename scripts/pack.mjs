// The `postpack` hook: puts the shipped manifests into the tarball that `npm pack` has just written. It edits the tarball, not
// package.json, so a pack that fails or is interrupted cannot leave the checkout modified.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { readManifest, shippedManifest } from './manifest.mjs'

const blockBytes = 512
/** Offsets of the fields of a tar header. */
const field = { name: 0, size: 124, checksum: 148 }

const { name, version, dependencies, devDependencies } = readManifest()

/** Makes a copy of examples/ an ES module package inside any project. The checkout cannot hold this file: it would stop the
 *  examples from importing the enclosing package by name. */
const examplesManifest = {
  private: true,
  type: 'module',
  dependencies: {
    '@ethereumjs/vm': devDependencies['@ethereumjs/vm'],
    '@noble/hashes': dependencies['@noble/hashes'],
    pg: '8.23.1',
    viem: '2.58.24',
  },
}

const { INIT_CWD = '.', npm_config_pack_destination = '.', npm_config_dry_run, npm_command } = process.env
if (npm_command === 'publish')
  fail(
    'Publish the tarball, not the folder, whose manifest lists the bundled packages too: see RELEASING.md.',
  )
if (npm_config_dry_run !== 'true')
  rewrite(resolve(INIT_CWD, npm_config_pack_destination, `${name}-${version}.tgz`))

function rewrite(path) {
  if (!existsSync(path)) fail(`${path} was not found: run npm pack, and give --pack-destination as a flag.`)
  const tar = gunzipSync(readFileSync(path))
  const { start, end } = findEntry(tar, 'package/package.json')
  const header = tar.subarray(start, start + blockBytes)
  const entries = [
    createEntry(header, 'package/package.json', shippedManifest()),
    createEntry(header, 'package/examples/package.json', examplesManifest),
  ]
  writeFileSync(
    path,
    gzipSync(Buffer.concat([tar.subarray(0, start), ...entries, tar.subarray(end)]), { level: 9 }),
  )
}

function findEntry(tar, path) {
  for (let start = 0; tar[start] > 0;) {
    const size = Number.parseInt(tar.toString('ascii', start + field.size, start + field.size + 12), 8)
    const end = start + blockBytes + padded(size)
    if (tar.toString('utf8', start, start + path.length + 1) === `${path}\0`) return { start, end }
    start = end
  }
  fail(`The tarball has no ${path}.`)
}

/** A tar entry for a JSON file, with the mode, owner and date of the header `template`. */
function createEntry(template, path, value) {
  const content = Buffer.from(`${JSON.stringify(value, null, 2)}\n`)
  const entry = Buffer.alloc(blockBytes + padded(content.length))
  template.copy(entry)
  entry.write(`${path}\0`, field.name)
  entry.write(`${content.length.toString(8).padStart(11, '0')}\0`, field.size)
  // The checksum covers the header, with spaces in its own field.
  entry.write(' '.repeat(8), field.checksum)
  const checksum = entry.reduce((sum, byte) => sum + byte, 0)
  entry.write(`${checksum.toString(8).padStart(6, '0')}\0`, field.checksum)
  content.copy(entry, blockBytes)
  return entry
}

function padded(bytes) {
  return Math.ceil(bytes / blockBytes) * blockBytes
}

function fail(message) {
  console.error(message)
  process.exit(1)
}
