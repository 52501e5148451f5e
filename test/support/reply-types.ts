// `npm run types` checks that what a node answers fits the public types of the client.
import type { PeerView, StatusView } from '../../src/node/api/node-views.ts'
import type { NodeStatus, PeerReply } from '../../src/client/json/replies.ts'

type Fits<Answer extends Declared, Declared> = Answer

/** The route adds readiness and the pool. */
export type Status = Fits<StatusView, Omit<NodeStatus, 'isReady' | 'pool'>>
export type Peer = Fits<PeerView, PeerReply>
