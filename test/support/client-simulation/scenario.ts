// A run as plain data.
import type { PlannedChange } from '../../../src/simulation/scenario.ts'
import type { FaultModel, Genesis } from '../../../src/core/types/index.ts'

export interface ChainPlan {
  readonly seed: number
  readonly validators: number
  /** By default `crash`, so that three validators tolerate one failure. */
  readonly faultModel?: FaultModel
  /** Their numbers come after the validators'. */
  readonly followers: number
  readonly rules: Pick<Genesis, 'protocol' | 'eraBlocks'> | undefined
  /** Eras that a change request enables in the first blocks. A new node does not know of them. */
  readonly requestedEraBlocks?: number | undefined
  readonly setChanges?: readonly PlannedChange[]
  readonly pruningNodes: readonly number[]
  /** Those of the pruning nodes that have a retention period. */
  readonly retention?: readonly { readonly node: number; readonly ms: number }[]
  readonly batchMaxDelayMs: number
  readonly latencyMs: number
}

/** How a load balancer chooses among its nodes that are up. */
export type Balancing = 'round-robin' | 'random' | 'by-connection' | 'first'

/** `node0` and so on lead to one node each. `foreign` is a node of another chain, and `untrusted` has a self-signed
 *  certificate. */
export type AddressName = `node${number}` | 'balancer' | 'foreign' | 'untrusted'

/** These never serve a client. */
export const misconfigured: readonly AddressName[] = ['foreign', 'untrusted']

/** A node does not notice a `silent-partition`. After `lost-disk`, it restarts with an empty database. */
export type NodeFault = 'crash' | 'lost-disk' | 'freeze' | 'partition' | 'silent-partition' | 'lag'
export type AddressFault =
  | 'dead-connections'
  | 'half-open-connections'
  | 'reset'
  | 'outage'
  | 'lost-replies'
  | 'cut-replies'
  | 'gateway-timeouts'
  | 'held-requests'
  | 'rate-limited'
  | 'not-ready'
  | 'denied'
  | 'internal-error'
  | 'proxy-413'
  | 'proxy-502'
  | 'proxy-503'
  | 'redirect'
  | 'other-chain'

export type Fault = { readonly atMs: number; readonly forMs: number } & (
  | { readonly kind: NodeFault; readonly node: number }
  | { readonly kind: AddressFault; readonly address: AddressName }
  /** The nodes and the clients each get a new token at some time within `forMs`. */
  | { readonly kind: 'token-rotation' }
)

/** The ways in which a call may end early. */
export interface Limits {
  readonly timeoutMs?: number
  readonly abortAfterMs?: number
}

export type Step = { readonly atMs: number } & Limits &
  (
    | {
        readonly kind: 'send' | 'sendMany'
        readonly namespace: string
        /** Messages of `send`, or arrays of `sendMany`. */
        readonly count: number
        readonly isGroup?: boolean
        readonly isFinalAwaited?: boolean
        readonly waitTimeoutMs?: number
      }
    /** These concern the writer's last acknowledged message. */
    | { readonly kind: 'wait' | 'message' }
  )

export interface ProgramPlan {
  readonly name: string
  readonly addresses: readonly AddressName[]
  /** `own` is the option `fetch`, over HTTP/1.1 with its own pool. The others replace the global one. */
  readonly transport: 'own' | 'http1' | 'http2'
  /** The client's option: how long a node may be silent. */
  readonly timeoutMs: number
}

export interface WriterPlan extends ProgramPlan {
  /** Otherwise the client is bound to the chain that it sees first. */
  readonly isChainGiven: boolean
  readonly fanout: number
  readonly isSpread: boolean
  readonly steps: readonly Step[]
}

export interface ReaderPlan extends ProgramPlan {
  readonly kind: 'consume' | 'stream'
  readonly namespace: string
  /** When the reader is cancelled, and resumes from its position. */
  readonly restartsMs: readonly number[]
}

/** Everything outside the clients. */
export interface WorldPlan {
  readonly seed: number
  readonly chain: ChainPlan
  readonly balancer: { readonly nodes: readonly number[]; readonly balancing: Balancing }
  /** Nodes that give no tickets, as when too many are open. */
  readonly ticketlessNodes: readonly number[]
  readonly hasTokens: boolean
  readonly faults: readonly Fault[]
}

export interface Scenario extends WorldPlan {
  /** Whether the run ends with a minute without messages. */
  readonly endsIdle: boolean
  readonly writer: WriterPlan
  readonly reader: ReaderPlan
  /** All faults have ended by then, and all steps have started. Dead connections stay dead. */
  readonly healMs: number
}
