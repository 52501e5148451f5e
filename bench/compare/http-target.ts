// A peer that takes messages over HTTP, with connections to each of its nodes and one node to read from.
import {
  type FinalMessages,
  HttpPool,
  type MeasuredProcess,
  type SubmitResult,
  type Target,
} from '../../src/cli/load/index.ts'

export abstract class HttpTarget implements Target {
  abstract readonly name: string
  readonly endpointCount: number
  readonly processes: readonly MeasuredProcess[]
  /** Address of the node to read from. */
  protected readonly reader: string
  readonly #pools: readonly HttpPool[]

  constructor(options: {
    readonly nodes: readonly string[]
    readonly reader: string
    readonly processes: readonly MeasuredProcess[]
  }) {
    this.#pools = options.nodes.map((node) => new HttpPool(node))
    this.reader = options.reader
    this.endpointCount = options.nodes.length
    this.processes = options.processes
  }

  abstract submit(endpoint: number, messages: readonly Uint8Array[]): Promise<SubmitResult>

  abstract follow(
    onFinal: (block: FinalMessages) => void,
    onLost: (error: Error) => void,
  ): Promise<() => void>

  /** @throws RangeError if the peer has no such node. */
  protected pool(endpoint: number): HttpPool {
    const pool = this.#pools[endpoint]
    if (pool === undefined) throw new RangeError(`no endpoint ${endpoint}`)
    return pool
  }

  protected closePools(): void {
    for (const pool of this.#pools) pool.close()
  }
}
