// Observes the nodes during a run: their use of the machine, the signatures in their records, and processes that end
// unexpectedly.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { homePaths } from '../../src/home/home.ts'
import { SignatureLedger } from '../support/signature-ledger.ts'
import {
  flatnessOf,
  growthOf,
  inMebibytes,
  memoryMaxBytes,
  memoryUptimeMinMs,
  type Sample,
} from './flatness.ts'
import type { TestbedNode } from './testbed.ts'

/** Shorter than a signing record keeps its lines: it is rewritten after some hundred signatures. */
const periodMs = 1_000

export class Watch {
  readonly ledger = new SignatureLedger()
  /** Nodes that a fault may end at present. */
  readonly mayEnd = new Set<number>()
  readonly #nodes: readonly TestbedNode[]
  readonly #samples: Sample[][]
  readonly #problems: string[] = []
  readonly #startedAt = performance.now()
  readonly #timer: NodeJS.Timeout

  constructor(nodes: readonly TestbedNode[]) {
    this.#nodes = nodes
    this.#samples = nodes.map(() => [])
    this.#timer = setInterval(() => this.poll(), periodMs)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  get problems(): string[] {
    return [...this.#problems, ...this.ledger.conflicts.map((conflict) => `signed twice: ${conflict}`)]
  }

  /** Polls immediately: before another process uses a record, and at the end. */
  poll(): void {
    for (const [index, node] of this.#nodes.entries()) {
      const { home } = node.signer ?? node
      if (existsSync(homePaths(home).signingRecord)) this.ledger.addRecordOf(home, index)
      this.#sample(index, node)
      const { ending } = node
      if (ending === undefined || this.mayEnd.has(index)) continue
      // One report is enough.
      this.mayEnd.add(index)
      this.#problems.push(`${node.name} ended by itself (${ending}):\n${node.tail(20)}`)
    }
  }

  /** Values that grew too much. @param witness the node whose process lived through the last two thirds. */
  growth(witness: number): { readonly problems: readonly string[]; readonly lines: readonly string[] } {
    const problems: string[] = []
    const lines: string[] = []
    for (const [index, samples] of this.#samples.entries()) {
      const name = `node${index}`
      const peak = Math.max(0, ...samples.map(({ memoryBytes }) => memoryBytes))
      const files = Math.max(0, ...samples.map(({ openFiles }) => openFiles))
      lines.push(`${name}: at most ${inMebibytes(peak)} and ${files} open files, ${samples.length} looks`)
      if (peak > memoryMaxBytes) problems.push(`${name} took ${inMebibytes(peak)}`)
    }
    const flatness = flatnessOf(this.#samples[witness] ?? [])
    if (flatness === undefined) problems.push(`node${witness} was not seen long enough to tell what it takes`)
    else {
      const { uptimeMs, memoryBytes, openFiles } = flatness
      const memory = memoryBytes.map(inMebibytes).join(', then ')
      if (uptimeMs < memoryUptimeMinMs) lines.push('too short a run to judge memory')
      lines.push(`node${witness}, middle and last third: ${memory}; open files ${openFiles.join(', then ')}`)
      for (const growth of growthOf(flatness)) problems.push(`node${witness}: ${growth}`)
    }
    return { problems, lines }
  }

  #sample(index: number, { pid, isRunning }: TestbedNode): void {
    if (pid === undefined || !isRunning) return
    try {
      const status = readFileSync(`/proc/${pid}/status`, 'utf8')
      const kibibytes = Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1])
      const openFiles = readdirSync(`/proc/${pid}/fd`).length
      if (Number.isNaN(kibibytes)) return
      const atMs = performance.now() - this.#startedAt
      this.#samples[index]?.push({ atMs, pid, memoryBytes: kibibytes * 1_024, openFiles })
    } catch (error) {
      // The process ended between two polls.
      if (!(error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ESRCH')))
        throw error
    }
  }
}
