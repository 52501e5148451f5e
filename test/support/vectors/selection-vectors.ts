// Seeded selection proofs, honest and forged. Forgeries have valid Merkle paths wherever one exists, so that they test the
// rules of runs and not only the hashes. The prover shares nothing with src/.
import { Random } from '../../../src/simulation/world/random.ts'
import { SpanChain, type StepTree } from '../chains/span-chain.ts'

/** UTF-8 and UTF-16 order these differently, and span leaves sort among them. */
const names = [
  'a',
  'a*',
  'a/',
  'a/!',
  'a/b',
  'a/\uffff',
  'a/😀',
  'a/\u{10ffff}x',
  'a0',
  'b',
  'diseq/evidence',
  'e',
]
/** Canonical. */
const selections = [
  ['*'],
  ['a/*'],
  ['a*', 'b*'],
  ['a**'],
  ['a', 'a/b', 'c'],
  ['d*'],
  ['diseq/span/1', 'e'],
  ['z*'],
]

export interface SelectionVector {
  readonly name: string
  readonly proof: object
  /** What it must prove if it is accepted. */
  readonly truth: object
  readonly isHonest: boolean
}

export function makeSelectionVectors(seed: number, roundCount: number) {
  const random = new Random(seed)
  const blocks = Array.from({ length: 290 }, (_, height) => {
    const count = height < 48 ? random.between(0, 4) : height < 256 ? 0 : random.between(0, 1)
    return Array.from({ length: count }, () => random.pick(names))
  })
  const chain = new SpanChain({ length: 288, sets: { 4: [2] }, namesAt: (height) => blocks[height] ?? [] })
  const vectors: SelectionVector[] = []
  for (let round = 0; round < roundCount; round++) {
    const namespaces = selections[round % selections.length] ?? []
    const [from, to] = random.pick([
      [2, 4],
      [15, 32],
      [31, 48],
      [48, 64],
      [4, 256],
      [256, 273],
    ] as const)
    const { trees, ...ends } = chain.trees(from, to)
    const steps = trees.map((tree) => ({
      ...(tree.summary && { summary: tree.summary }),
      runs: namespaces.map((pattern) => honestRun(tree, pattern)),
    }))
    const honest = { type: 'diseq/1/selection-proof', namespaces, ...ends, blocks: steps }
    const add = (name: string, proof: typeof honest) => {
      const truth = {
        namespaces: proof.namespaces,
        from,
        to,
        blocks: contentsOf(chain, proof.namespaces, from, to),
      }
      vectors.push({
        name: `${namespaces} in ${from}-${to}: ${name}`,
        proof,
        truth,
        isHonest: proof === honest,
      })
    }
    add('honest', honest)
    for (const [at, tree] of trees.entries()) {
      const order = random.between(0, namespaces.length - 1)
      for (const [name, run] of otherRuns(tree, namespaces[order] ?? '', random)) {
        const step = steps[at] as (typeof steps)[number]
        add(`step ${at}, ${name}`, {
          ...honest,
          blocks: steps.with(at, { ...step, runs: step.runs.with(order, run) }),
        })
      }
    }
    for (const other of [
      ...selections,
      [],
      namespaces.toReversed(),
      [...namespaces, ...namespaces],
      ['\ud83d*'],
    ])
      add(`relabeled as ${JSON.stringify(other)}`, { ...honest, namespaces: other })
    for (let count = 0; count < 40; count++)
      add(`edit ${count}`, { ...honest, blocks: edited(steps, random) })
  }
  return { chain, vectors }
}

function matches(pattern: string, name: string): boolean {
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

/** The chain's messages, filtered. */
function contentsOf(chain: SpanChain, patterns: readonly string[], from: number, to: number) {
  const all = names
    .filter((name) => patterns.some((pattern) => matches(pattern, name)))
    .flatMap((name) =>
      chain
        .contents(name, from, to)
        .flatMap(({ messages, ...block }) => messages.map((pair) => ({ ...block, pair, name }))),
    )
    .sort((a, b) => a.height - b.height || a.pair[0] - b.pair[0])
  return [...Map.groupBy(all, ({ height }) => height)].map(([height, own]) => ({
    height,
    time: own[0]?.time,
    messages: own.map(({ pair, name }) => [...pair, name]),
  }))
}

/** The leaves from `first` up to, but excluding, `end`. */
function runOf(tree: StepTree, first: number, end: number, isOpen: (name: string) => boolean) {
  const leaves = tree.leaves
    .slice(first, end)
    .map(({ closed, open }) => (isOpen(closed.namespace) && open) || closed)
  return { position: first, leaves, path: leaves.length === 0 ? [] : tree.pathOf(first, leaves.length) }
}

function honestRun(tree: StepTree, pattern: string) {
  const all = tree.leaves.map(({ closed }) => closed.namespace)
  const stem = Buffer.from(pattern.replace(/\*$/, ''))
  const first = all.filter((name) => Buffer.from(name).compare(stem) < 0).length
  const count = all.filter((name) => matches(pattern, name)).length
  const margin = pattern.endsWith('*') || count === 0 ? 1 : 0
  return runOf(tree, Math.max(0, first - margin), first + count + margin, (name) => matches(pattern, name))
}

/** Every way to omit a namespace: each window of the tree, and the honest run with one leaf closed or cut out. */
function* otherRuns(
  tree: StepTree,
  pattern: string,
  random: Random,
): Generator<[string, ReturnType<typeof runOf>]> {
  const size = tree.leaves.length
  const isMatch = (name: string) => matches(pattern, name)
  for (let first = 0; first <= size; first++)
    for (let end = first; end <= size; end++) {
      yield [`leaves ${first}-${end}`, runOf(tree, first, end, isMatch)]
      if (end - first <= 2 && random.chance(0.5))
        yield [`closed ${first}-${end}`, runOf(tree, first, end, () => false)]
    }
  const honest = honestRun(tree, pattern)
  const { position, leaves } = honest
  for (const [at, { closed }] of tree.leaves.slice(position, position + leaves.length).entries()) {
    const flipped = (name: string) => isMatch(name) !== (name === closed.namespace)
    yield [`leaf ${at} flipped`, runOf(tree, position, position + leaves.length, flipped)]
    yield [`leaf ${at} as a span's`, { ...honest, leaves: leaves.with(at, { ...closed, count: 0 }) }]
    yield [`leaf ${at} cut out`, { ...honest, leaves: leaves.toSpliced(at, 1) }]
  }
}

type Container = Record<string, unknown>

/** A copy with one value dropped, repeated, swapped with another, nested, renamed or changed. */
function edited<T>(value: T, random: Random): T {
  const copy = structuredClone(value)
  const placesIn = (parent: unknown): [Container, string][] =>
    typeof parent === 'object' && parent !== null
      ? Object.entries(parent).flatMap(([key, child]) => [[parent as Container, key], ...placesIn(child)])
      : []
  const places = placesIn(copy)
  const [parent, key] = random.pick(places)
  const old = parent[key]
  const list = Array.isArray(parent) ? parent : undefined
  const swap = () => {
    const [other, otherKey] = random.pick(
      places.filter(([each, name]) => (list ? Array.isArray(each) : name === key)),
    )
    ;[parent[key], other[otherKey]] = [structuredClone(other[otherKey]), structuredClone(old)]
  }
  random.pick([
    swap,
    swap,
    () => (list ? list.splice(Number(key), 1) : delete parent[key]),
    () => (list ? list.splice(Number(key), 0, old) : Object.assign(parent, { [key]: [old] })),
    () => Object.assign(parent, { [key]: typeof old === 'number' ? old + random.pick([-1, 1]) : [] }),
    () =>
      list ??
      (Object.assign(parent, { [key === 'entries' ? 'messages' : 'entries']: old }) && delete parent[key]),
  ])()
  return copy
}
