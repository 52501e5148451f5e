// A chain with namespace summaries, and its prover, written from docs/reference/proofs.md. It shares no tree, digest or span with
// src/, so it checks the verifiers independently. Its validators sign whatever the options describe.
import { hash } from 'node:crypto'
import {
  encodeCertificate,
  encodeHeader,
  encodeMessage,
  genesisToJson,
  makeSet,
  setOfGenesis,
} from '../../../src/core/codec/index.ts'
import type { BlockId, Hash, Header, ValidatorSet } from '../../../src/core/types/index.ts'
import { there } from '../proven-chain.ts'
import { aValidator, genesisOf, signVote } from '../set-changes.ts'

const H = (...parts: Uint8Array[]) => hash('sha256', Buffer.concat(parts), 'buffer')
const uint = (value: number, size: number) => Buffer.from(value.toString(16).padStart(2 * size, '0'), 'hex')
const base64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')
const hex = (bytes: Buffer) => bytes.toString('hex')

interface Row {
  readonly name: Buffer
  readonly count: number
  readonly root: Buffer
}

/** RFC 9162's tree, by its recursive definition. */
class Tree {
  readonly root: Buffer
  readonly size: number
  readonly #halves: Tree[] = []

  constructor(leaves: readonly Buffer[]) {
    this.size = leaves.length
    const split = 2 ** Math.ceil(Math.log2(leaves.length) - 1)
    if (leaves.length > 1) this.#halves = [new Tree(leaves.slice(0, split)), new Tree(leaves.slice(split))]
    if (leaves.length === 0) this.root = H()
    else if (leaves.length === 1) this.root = H(uint(0, 1), ...leaves)
    else this.root = H(uint(1, 1), ...this.#halves.map(({ root }) => root))
  }

  /** The subtrees beside the leaves from `first` to `last`, each with its level. */
  siblings(first: number, last: number): { level: number; root: Buffer }[] {
    const level = Math.ceil(Math.log2(this.size))
    return this.#halves.flatMap((half, side) => {
      const start = side * there(this.#halves[0]).size
      const isBeside = last < start || first >= start + half.size
      return isBeside ? [{ level, root: half.root }] : half.siblings(first - start, last - start)
    })
  }
}

class Table {
  readonly rows: readonly Row[]
  readonly tree: Tree

  constructor(rows: readonly Row[]) {
    this.rows = rows.toSorted((a, b) => Buffer.compare(a.name, b.name))
    this.tree = new Tree(
      this.rows.map(({ name, count, root }) =>
        Buffer.concat([uint(name.length, 1), name, uint(count, 4), root]),
      ),
    )
  }

  /** The position and path of a name's row, or of its neighbours. */
  locate(namespace: string) {
    const name = Buffer.from(namespace)
    const position = this.rows.filter((row) => Buffer.compare(row.name, name) < 0).length
    const isThere = this.rows[position]?.name.equals(name) === true
    const first = isThere ? position : Math.max(0, position - 1)
    const shown = this.rows.slice(first, position + 1)
    const path = this.pathOf(first, shown.length)
    return isThere ? { position, path } : { position, neighbours: shown.map(rowJson), path }
  }

  pathOf(first: number, count: number): string[] {
    const siblings = this.tree.siblings(first, first + count - 1)
    return siblings.sort((a, b) => a.level - b.level).map(({ root }) => hex(root))
  }
}

function rowJson({ name, count, root }: Row) {
  return { namespace: String(name), count, root: hex(root) }
}

/** The tree of one step, from which any run can be built. */
export interface StepTree {
  readonly summary: object | undefined
  /** `open` is missing for the leaf of a span. */
  readonly leaves: readonly { readonly closed: ReturnType<typeof rowJson>; readonly open?: object }[]
  readonly pathOf: (first: number, count: number) => string[]
}

export interface SpanChainOptions {
  readonly length: number
  /** The namespace of each message in a block. */
  readonly namesAt: (height: number) => readonly string[]
  /** The voting powers of the sets of protocol 4, by their first height. The genesis set has protocol 1. */
  readonly sets: Readonly<Record<number, readonly number[]>>
  /** Faults: spans continue across changes of set; a digest has another height or time; a header is changed. */
  readonly ignoresPeriods?: boolean
  readonly claimOf?: (block: { height: number; time: number }) => { height: number; time: number }
  readonly changeOf?: (height: number) => Partial<Header> | undefined
}

interface Span {
  readonly level: number
  readonly first: number
  /** The block that closes it. */
  readonly end: number
  /** Undefined after an overflow. */
  readonly table: Table | undefined
  /** Empty at level 1. */
  readonly parts: readonly Span[]
}

export class SpanChain {
  readonly genesis = genesisOf([1])
  readonly genesisText = genesisToJson(this.genesis)
  readonly #options: SpanChainOptions
  readonly #sets: { from: number; set: ValidatorSet }[] = [{ from: 1, set: setOfGenesis(this.genesis) }]
  readonly #blocks: { id: Buffer; header: Header; own: Row[]; table: Table }[] = []
  readonly #spans: Span[] = []

  constructor(options: SpanChainOptions) {
    this.#options = options
    for (const [from, powers] of Object.entries(options.sets)) {
      const validators = powers.map((power, person) => aValidator(person, power))
      const fields = { ...this.setAt(1).set, protocol: 4, number: this.#sets.length, validators }
      this.#sets.push({ from: Number(from), set: makeSet(fields, H) })
    }
    for (let height = 1; height <= options.length; height++) this.#add(height)
  }

  setAt(height: number) {
    return there(this.#sets.findLast(({ from }) => from <= height))
  }

  /** What a verifier must find: the blocks with messages, each message as its index and id. */
  contents(namespace: string, from: number, to: number) {
    return heights(from, to + 1).flatMap((height) => {
      const messages = this.#messages(height, namespace).map(({ index, id }) => [index, hex(id)] as const)
      return messages.length === 0 ? [] : [{ height, time: this.#block(height).header.time, messages }]
    })
  }

  /** Takes the longest jump at each height, and ends early after `steps` headers. */
  prove(namespace: string, from: number, to: number, { levels = 5, steps = Infinity } = {}) {
    const [headers, blocks]: [string[], object[]] = [[], []]
    for (let height = from; ;) {
      const isLast = height === to || headers.length + 1 === steps
      const span = this.#spans.findLast(
        ({ first, end, level, table }) =>
          !isLast && table && first === height && end <= to && level <= levels,
      )
      const { header, finalization } = this.final(height, isLast)
      headers.push(header)
      blocks.push(span === undefined ? this.#step(namespace, height) : this.#jump(namespace, span))
      if (isLast) return { type: 'diseq/1/span-proof', namespace, headers, finalization, blocks }
      height = span?.end ?? height + 1
    }
  }

  /** The headers that `prove` takes, and the tree of each step. */
  trees(from: number, to: number, levels = 5) {
    const { headers, finalization, blocks } = this.prove('none', from, to, { levels })
    let height = from
    const trees = blocks.map(({ summary }: { summary?: { level: number } }): StepTree => {
      const own = height
      const span = this.#spans.find(({ first, level }) => first === own && level === summary?.level)
      const table = span?.table ?? this.#block(own).table
      height = span?.end ?? own + 1
      const leaves = table.rows.map(rowJson).map((closed) => {
        const { namespace, count } = closed
        if (span !== undefined)
          return { closed, open: { namespace, entries: this.#entries(namespace, span)[0] } }
        return count === 0
          ? { closed }
          : { closed, open: { namespace, messages: this.#shown(own, namespace) } }
      })
      return { summary, leaves, pathOf: (first, count) => table.pathOf(first, count) }
    })
    return { headers, finalization, trees }
  }

  final(height: number, isSigned = true) {
    const { id, header } = this.#block(height)
    const vote = { kind: 'finalize', height, view: 0, blockId: hex(id) as BlockId } as const
    const signatures = this.setAt(height).set.validators.flatMap(({ power }, validator) =>
      isSigned && power > 0 ? [{ validator, signature: signVote(validator, this.genesis.hash, vote) }] : [],
    )
    const finalization = base64(encodeCertificate({ ...vote, kind: 'finalization', signatures }))
    return { header: base64(encodeHeader(header)), finalization }
  }

  /** The changes of set in the blocks above `after`. */
  links(after = 0) {
    const later = this.#sets.filter(({ from }) => from - 1 > after)
    return later.map(({ from, set }) => ({ ...this.final(from - 1), set: base64(set.bytes) }))
  }

  checkpoint(height: number) {
    const [{ id, header }, { from, set }] = [this.#block(height), this.setAt(height + 1)]
    const block = { genesis: this.genesis.hash, height, id: hex(id), time: header.time }
    return { type: 'diseq/1/checkpoint', ...block, from, set: base64(set.bytes) }
  }

  /** A node's response to a request for proofs, with at most `steps` headers. */
  respond(url: string, steps = 1_000): Response {
    const { pathname, searchParams: query } = new URL(url)
    const number = (name: string) => Number(query.get(name) ?? Infinity)
    const [from, links] = [number('from'), this.links(number('after'))]
    const to = Math.min(number('to'), from + number('limit') - 1, this.#options.length)
    if (links.length > 0) return Response.json({ type: 'diseq/1/set-chain', links })
    if (from > to) return Response.json({ type: 'urn:diseq:problem:not-found' }, { status: 404 })
    const levels = pathname.endsWith('/span-proofs') ? 5 : 0
    const proof = this.prove(query.get('namespace') ?? 'none', from, to, { levels, steps })
    const { headers, finalization } = proof
    if (pathname.endsWith('/headers'))
      return Response.json({ type: 'diseq/1/header-chain', headers, finalization })
    return Response.json(levels > 0 ? proof : { ...proof, type: 'diseq/1/namespace-proof' })
  }

  #block(height: number) {
    return there(this.#blocks[height - 1])
  }

  #messages(height: number, namespace: string) {
    return this.#options.namesAt(height).flatMap((name, index) => {
      if (name !== namespace) return []
      const bytes = encodeMessage({ namespace, data: Buffer.from(`${height}/${index}`), timestamp: 0 })
      return [{ index, id: H(bytes), message: base64(bytes) }]
    })
  }

  #add(height: number): void {
    const names = this.#options.namesAt(height)
    const own = [...new Set(names)].map((name) => {
      // No proof shows the messages of a flood.
      if (name.startsWith('flood')) return { name: Buffer.from(name), count: 1, root: Buffer.alloc(32) }
      const pairs = this.#messages(height, name).map(({ index, id }) => Buffer.concat([uint(index, 4), id]))
      return { name: Buffer.from(name), count: pairs.length, root: new Tree(pairs).root }
    })
    const table = new Table([...own, ...this.#close(height)])
    const none = '00'.repeat(32) as Hash
    const header: Header = {
      version: 1,
      chainId: this.genesis.chainId,
      height,
      view: 0,
      time: this.genesis.time + 50 * height,
      previousBlockId: (height === 1 ? this.genesis.hash : hex(this.#block(height - 1).id)) as BlockId,
      leader: 0,
      vrfProof: new Uint8Array(80),
      commitmentsHash: none,
      batchesHash: none,
      sequenceRoot: none,
      messageCount: names.length,
      namespacesRoot: hex(table.tree.root) as Hash,
      namespaceCount: table.rows.length,
      stateHeight: height,
      stateRoot: none,
      validatorsHash: this.setAt(height).set.hash,
      nextValidatorsHash: this.setAt(height + 1).set.hash,
      ...this.#options.changeOf?.(height),
    }
    this.#blocks.push({ id: H(encodeHeader(header)), header, own, table })
  }

  /** Records the spans that this block closes, and returns their leaves. */
  #close(end: number): Row[] {
    const { ignoresPeriods } = this.#options
    const period = this.setAt(end)
    if (period.set.protocol < 4) return []
    return [1, 2, 3, 4, 5].flatMap((level) => {
      const length = 16 ** level
      if (end % length !== 0 && (ignoresPeriods || this.setAt(end + 1) === period)) return []
      const first = Math.max(end - 1 - ((end - 1) % length), ignoresPeriods ? 1 : period.from)
      if (first >= end) return []
      const parts = this.#spans.filter((span) => span.level === level - 1 && span.first >= first)
      const table = foldOf(
        level === 1
          ? heights(first, end).map((at) => this.#digests(at))
          : parts.map((part) => part.table?.rows),
      )
      this.#spans.push({ level, first, end, table, parts })
      if (table === undefined) return []
      const root = H(this.#block(first).id, uint(table.rows.length, 4), table.tree.root)
      return [{ name: Buffer.from(`diseq/span/${level}`), count: 0, root }]
    })
  }

  #claim(at: number) {
    const block = { height: at, time: this.#block(at).header.time }
    return this.#options.claimOf?.(block) ?? block
  }

  #digests(at: number): Row[] {
    const { height, time } = this.#claim(at)
    return this.#block(at).own.map(({ name, count, root }) => ({
      name,
      count: 0,
      root: H(uint(0, 1), uint(height, 8), uint(time, 8), uint(count, 4), root),
    }))
  }

  #shown(height: number, namespace: string) {
    return this.#messages(height, namespace).map(({ index, message }) => ({ index, message }))
  }

  #step(namespace: string, height: number) {
    const found = this.#block(height).table.locate(namespace)
    return 'neighbours' in found ? found : { ...found, messages: this.#shown(height, namespace) }
  }

  #jump(namespace: string, span: Span) {
    const { level, end } = span
    const table = there(span.table)
    const leaf = this.#block(end).table.locate(`diseq/span/${level}`)
    const summary = { level, size: table.rows.length, root: hex(table.tree.root), ...leaf }
    const [entries] = this.#entries(namespace, span)
    return { summary, ...table.locate(namespace), ...(entries && { entries }) }
  }

  /** The span's entries as one value, or none. */
  #entries(namespace: string, { level, first, end, parts }: Span): object[] {
    const all =
      level > 1
        ? parts.flatMap((part) => this.#entries(namespace, part))
        : heights(first, end)
            .map((at) => ({ ...this.#claim(at), messages: this.#shown(at, namespace) }))
            .filter(({ messages }) => messages.length > 0)
    return all.length > 1 ? [all] : all
  }
}

function heights(first: number, end: number): number[] {
  return Array.from({ length: end - first }, (_, at) => first + at)
}

function foldOf(parts: readonly (readonly Row[] | undefined)[]): Table | undefined {
  const rows = new Map<string, Row>()
  for (const row of parts.flatMap((part) => part ?? [])) {
    const before = rows.get(String(row.name))
    rows.set(String(row.name), before ? { ...row, root: H(uint(1, 1), before.root, row.root) } : row)
  }
  return parts.includes(undefined) || rows.size > 16_384 ? undefined : new Table([...rows.values()])
}
