// Response types that `diseq/client` does not export; see /openapi.json.
import type { FaultModel } from '../../types/index.ts'

export type Phase = 'collect' | 'propose' | 'notarize' | 'finalize' | 'store'

export interface HeightSummary {
  readonly height: number
  readonly id: string
  readonly time: number
  readonly view: number
  readonly leader: number
  readonly messageCount: number
  readonly attached: readonly number[]
  readonly voted: readonly number[]
  readonly phases: Readonly<Partial<Record<Phase, number>>> | null
}

export interface LiveView {
  readonly finalHeight: number
  readonly height: number
  readonly view: number
  readonly leader: number | null
  readonly phase: Phase | null
  readonly committed: readonly number[]
  readonly notarized: readonly number[]
  readonly finalized: readonly number[]
  readonly online: readonly number[]
  readonly pool: { readonly messageCount: number; readonly sizeBytes: number }
}

export interface ValidatorReply {
  readonly index: number
  readonly name: string
  readonly peerId: string
  readonly power: number
  /** Absent in responses from older releases. */
  readonly signing?: { readonly isSigning: boolean; readonly code: string; readonly reason: string }
  readonly lastSignedHeight?: number | null
}

export interface ValidatorsReply {
  readonly faultModel: FaultModel
  readonly powerTotal: number
  readonly faultyMax: number
  readonly quorum: number
  readonly validators: readonly ValidatorReply[]
}

export interface PeerReply {
  readonly peerId: string
  readonly address: string
  readonly direction: string
  readonly validator: number | null
  readonly finalHeight: number | null
  /** Round-trip time; null until first measured. */
  readonly latencyMs?: number | null
}

export interface OrderReply {
  readonly height: number
  readonly id: string
  readonly headerBytes: string
  readonly commitments: readonly {
    readonly validator: number
    readonly bytes: string
    readonly signature: string
  }[]
  readonly batches: readonly { readonly id: string; readonly author: string; readonly messageCount: number }[]
}

export interface OperatorReply {
  readonly alarms: readonly { readonly name: string; readonly problem: string; readonly remedy: string }[]
  readonly unreachable: readonly {
    readonly peerId: string | null
    readonly validator: number | null
    readonly address: string
    readonly reason: string
  }[]
  readonly disk: { readonly freeBytes: number; readonly daysLeft: number | null }
  readonly logLevel: string
}

export interface NamespaceSummary {
  readonly namespace: string
  readonly messageCount: number
  readonly firstHeight: number
  readonly lastHeight: number
}

export interface NamespaceList {
  readonly namespaces: readonly NamespaceSummary[]
  readonly next: string | null
}

export interface NamespacePage {
  readonly messages: readonly {
    readonly height: number
    readonly index: number
    readonly id: string
    readonly time: number
    readonly namespace: string
    readonly data: string
    readonly timestamp: number
  }[]
  readonly next: string | null
  readonly isEnd: boolean
}
