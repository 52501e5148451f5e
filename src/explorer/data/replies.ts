// Response types that `diseq/client` does not export, or not in full; see /openapi.json.
import type { DelaysView, ProgressView } from '../../node/api/node-views.ts'
import type * as client from '../../client/index.ts'
import type { FaultModel, MessageJson } from '../../core/types/index.ts'

export type { HeightSummary, OperatorView, PeerView, Phase } from '../../node/api/node-views.ts'
export type { OrderReply } from '../../core/types/index.ts'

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

export type NamespaceList = Pick<client.NamespaceList, 'namespaces' | 'next'>
export type NamespaceSummary = NamespaceList['namespaces'][number]

export interface NamespacePage extends Pick<client.LogPage, 'next' | 'isEnd'> {
  readonly messages: readonly MessageJson<client.LogMessage>[]
}
