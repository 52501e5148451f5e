// The suites of `npm test` and `npm run test:full`, in the order in which they run. A test file belongs to the one suite
// that names the longest beginning of its path below test/.
import { readdirSync } from 'node:fs'
import { join, sep } from 'node:path'
import { root } from './paths.mjs'

const minuteMs = 60_000

export const quickSuites = [
  { name: 'unit', paths: ['unit/'], isGrouped: true, timeoutMs: 2 * minuteMs },
  { name: 'protocol', paths: ['protocol/'], timeoutMs: 2 * minuteMs },
  { name: 'contract', paths: ['contract/'], timeoutMs: 2 * minuteMs },
  { name: 'simulation', paths: ['simulation/'], timeoutMs: 5 * minuteMs },
  { name: 'e2e', paths: ['e2e/'], timeoutMs: 5 * minuteMs },
]

/** Searches and large inputs, which need nothing but the processor. */
const searches = [
  'full/simulation/',
  'simulation/seeds.',
  'simulation/runs.',
  'unit/blob-api/same-answers.',
  'unit/check/check.',
  'unit/client/waiting.',
  'unit/crypto/ed25519.',
  'unit/proofs/any-json.',
  'unit/replica/peers/era-join.',
  'unit/storage/pruning-on-disk.',
  'unit/storage/trie-in-files.',
  'unit/trie/prove.',
  'unit/trie/slab.',
  'unit/trie/stored-trie.',
]

/** Each takes minutes, because it builds other programs or starts many nodes. */
const heavy = [
  'e2e/crashes.',
  'full/bad-input/fuzz.',
  'full/blob-clients.',
  'full/clients.',
  'full/compare.',
  'full/containers.',
  'full/disk/crashes.',
  'full/hostile.',
  'full/install.',
  'full/other-networks.',
  'full/procedures/',
]

export const fullSuites = [
  { name: 'searches', paths: searches, timeoutMs: 30 * minuteMs },
  { name: 'full', paths: ['full/', 'e2e/moving.'], timeoutMs: 30 * minuteMs },
  { name: 'heavy', paths: heavy, timeoutMs: 30 * minuteMs },
]

export function filesOf({ paths }) {
  const longestFirst = [...quickSuites, ...fullSuites]
    .flatMap((suite) => suite.paths)
    .sort((a, b) => b.length - a.length)
  return readdirSync(join(root, 'test'), { recursive: true })
    .map((file) => file.replaceAll(sep, '/'))
    .filter((file) => file.endsWith('.test.ts'))
    .filter((file) => paths.includes(longestFirst.find((path) => file.startsWith(path))))
    .map((file) => join(root, 'test', file))
    .sort()
}
