// An auction on real nodes, run with the commands that people use.
import assert from 'node:assert/strict'
import { genesisToJson } from '../../src/core/codec/index.ts'
import { type CommandResult, diseq, Operators } from './operators.ts'
import type { NodeProcess, TestNetwork } from './processes.ts'
import type { TestScope } from './scope.ts'
import { waitFor } from './wait.ts'

export class Auction {
  readonly opensAt: number
  readonly #files: Operators
  readonly #terms: readonly string[]
  readonly #bidders = new Map<string, string>()

  constructor(test: TestScope, { genesis }: TestNetwork, inMs: number) {
    this.opensAt = Date.now() + inMs
    this.#files = new Operators(test)
    this.#terms = [
      ...['--genesis', this.#files.file('genesis.json', genesisToJson(genesis))],
      ...['--namespace', 'lot', '--opens-at', new Date(this.opensAt).toISOString()],
    ]
  }

  /** Sends a signed bid, and waits until it counts. */
  async bid(at: NodeProcess, name: string, content: string, ...args: readonly string[]): Promise<void> {
    const key = this.#files.path(`${name}.key`)
    this.#bidders.set(name, (await diseq(['sender-key', key])).out.trim())
    const { code, err } = await this.send(at, '--sign', key, ...args, content)
    assert.equal(code, 0, err)
  }

  send(at: NodeProcess, ...args: readonly string[]): Promise<CommandResult> {
    return diseq(['send', '--node', at.url, ...this.#terms, '--wait', ...args])
  }

  /** `out` has no positions. */
  async open(at: NodeProcess, ...args: readonly string[]): Promise<CommandResult> {
    const list = [...this.#bidders].map(([name, key]) => `${key} ${name}\n`).join('')
    const senders = list === '' ? [] : ['--senders', this.#files.file('bidders.txt', list)]
    const result = await diseq(['open', '--node', at.url, ...this.#terms, '--from', '1', ...senders, ...args])
    return { ...result, out: result.out.replace(/^\d+\/\d+ +/gm, '') }
  }

  untilDeadline(): Promise<unknown> {
    return waitFor('the deadline has passed', () => Date.now() > this.opensAt, { timeoutMs: 120_000 })
  }
}

/** A node's count of calls with this outcome. */
export async function sealedCallsOf(node: NodeProcess, outcome: string): Promise<number> {
  const { text } = await node.get('/metrics')
  return Number(new RegExp(`^diseq_sealed_calls_total{outcome="${outcome}"} (\\d+)`, 'm').exec(text)?.[1])
}
