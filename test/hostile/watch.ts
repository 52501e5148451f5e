// Observes the nodes during a run: their use of the machine, the signatures in their records, and processes that end
// unexpectedly.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { homePaths } from '../../src/state/home/home.ts'
import { SignatureLedger } from '../support/signature-ledger.ts'
import { judgeOpenFiles, judgePeak, judgeResidentMemory, type Sample } from './flatness.ts'
import type { TestbedNode } from './testbed.ts'
import type { Verdict } from './verdict.ts'

/** Shorter than a signing record keeps its lines: it is rewritten after some hundred signatures. */
const periodMs = 1_000

type Watched = Pick<TestbedNode, 'name' | 'home' | 'signer' | 'pid' | 'isRunning' | 'ending' | 'tail'>

export class Watch {
  readonly ledger = new SignatureLedger()
  /** Nodes that a fault may end at present. */
  readonly mayEnd = new Set<number>()
  readonly #nodes: readonly Watched[]
  readonly #samples: Sample[][]
  readonly #problems: string[] = []
  readonly #startedAt = performance.now()
  readonly #timer: NodeJS.Timeout

  constructor(nodes: readonly Watched[]) {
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

  /** On each node's peak, and on the growth of one. @param witness the node whose process lived through the last two
   *  thirds. */
  verdicts(witness: number): Verdict[] {
    return this.#samples.flatMap((samples, index) => {
      const growth = index === witness ? [judgeResidentMemory(samples), judgeOpenFiles(samples)] : []
      return [judgePeak(samples), ...growth].map(({ result, text }) => ({
        result,
        text: `node${index}: ${text}`,
      }))
    })
  }

  #sample(index: number, { pid, isRunning }: Watched): void {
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
