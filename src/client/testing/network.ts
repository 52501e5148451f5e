/// <reference lib="esnext.disposable" preserve="true" />
// A temporary network of real nodes, as its test sees it.
import { readFileSync } from 'node:fs'
import { type Trust, trustGenesis } from '../../proofs/index.ts'
import { assert } from '../../util/assert.ts'
import { SupervisorLink } from './supervisor-link.ts'

export interface NetworkOptions {
  /** Number of nodes, all of them validators: 1 (the default) to 20. */
  readonly validators?: number | undefined
  /** The chain id. Default: `local`. */
  readonly chain?: string | undefined
  /** Default: `byzantine`. */
  readonly faultModel?: 'byzantine' | 'crash' | 'synchronous' | undefined
  /** The delay bound of the synchronous model. */
  readonly deltaMs?: number | undefined
  /** The protocol version, as in `diseq devnet --protocol`. */
  readonly protocol?: number | undefined
  /** Configuration options for all nodes, such as `{ emptyBlockIntervalMs: 1000 }`. */
  readonly config?: Readonly<Record<string, string | number | readonly string[] | undefined>> | undefined
}

/** A running network. Its `nodes` and `trust` are the options that clients and consumers need. */
export interface TestNetwork extends AsyncDisposable {
  /** The URL of each node's HTTP API. */
  readonly nodes: readonly string[]
  /** Trust in the network's genesis. */
  readonly trust: Trust
  /** The URL of each node's blob API. */
  readonly blobApis: readonly string[]
  /** The path of `genesis.json`. */
  readonly genesisFile: string
  /** The temporary directory that holds everything. */
  readonly directory: string
  /** Each node's home, which has its log. */
  readonly homes: readonly string[]
  /** Each node's process id; null after `stopNode`. */
  readonly processIds: readonly (number | null)[]
  /** Stops one node and keeps its data. Resolves once it has exited. */
  stopNode(index: number): Promise<void>
  /** Starts a stopped node at the same address. Resolves once it is connected to the running ones. */
  startNode(index: number): Promise<void>
  /** Stops all nodes and deletes the directory, as the end of an `await using` block does. */
  stop(): Promise<void>
}

const optionNames = ['validators', 'chain', 'faultModel', 'deltaMs', 'protocol', 'config']

/** Starts real nodes on free local ports, in a temporary directory, and resolves once all are ready. If this process ends
 *  first, even by SIGKILL, the nodes stop and the directory is deleted. Throws if an option is invalid or a node fails. */
export async function startNetwork(options: NetworkOptions = {}): Promise<TestNetwork> {
  if (typeof options !== 'object' || options === null)
    throw new TypeError('startNetwork: expected options, such as { validators: 4 }')
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name))
  if (unknown !== undefined)
    throw new TypeError(
      `startNetwork: unknown option "${unknown}"; the options are ${optionNames.join(', ')}`,
    )
  const { config, ...network } = options
  const link = new SupervisorLink()
  try {
    let described = await link.ask({
      kind: 'create',
      network: textsOf(network),
      config: textsOf(config ?? {}),
    })
    const trust = trustGenesis(readFileSync(described.genesisFile))
    assert(trust.ok, 'a new genesis file is invalid')
    const change = (kind: 'stop-node' | 'start-node') => async (index: number) => {
      described = await link.ask({ kind, index })
    }
    return {
      ...described,
      get processIds() {
        return described.processIds
      },
      trust: trust.value,
      stopNode: change('stop-node'),
      startNode: change('start-node'),
      stop: () => link.stop(),
      [Symbol.asyncDispose]: () => link.stop(),
    }
  } catch (error) {
    await link.stop()
    throw error
  }
}

/** Values as they are written in flags, so that the same code validates them. */
function textsOf(values: object): Record<string, string> {
  const given = Object.entries(values).filter(([, value]) => value !== undefined)
  return Object.fromEntries(given.map(([name, value]) => [name, String(value)]))
}
