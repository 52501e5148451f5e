// Response types that `diseq/client` does not export, or not in full; see /openapi.json.
import type { DelaysView, ProgressView } from '../../api/node-views.ts'
import type * as client from '../../client/index.ts'
import type { FaultModel } from '../../types/index.ts'

export type { HeightSummary, OperatorView, PeerView, Phase } from '../../api/node-views.ts'

export interface LiveView extends Omit<ProgressView, 'phaseMs' | 'connected'> {
  readonly finalHeight: number
  readonly pool: client.NodeStatus['pool']
}

export interface ValidatorReply extends client.ValidatorReply {
  readonly lastSignedHeight?: number | null
  readonly delays?: DelaysView
}

export interface ValidatorsReply extends client.ValidatorsReply {
  readonly faultModel: FaultModel
  readonly validators: readonly ValidatorReply[]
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

export type NamespaceList = Pick<client.NamespaceList, 'namespaces' | 'next'>
export type NamespaceSummary = NamespaceList['namespaces'][number]

export interface NamespacePage extends Pick<client.LogPage, 'next' | 'isEnd'> {
  readonly messages: readonly (Omit<client.LogMessage, 'data'> & { readonly data: string })[]
}
