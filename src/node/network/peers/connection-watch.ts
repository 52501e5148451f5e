// Forwards libp2p's connection events to `onSeen`, which records when and where each peer was last seen, and to
// duplicates.ts, which detects two processes with one peer id.
import type { Connection } from '@libp2p/interface'
import type { PeerId } from '../../../core/types/index.ts'
import { processIn } from '../patches/user-agent.ts'
import type { NetworkOptions } from '../ports.ts'
import { type Libp2pNode, pingerOf, remoteHostOf } from '../transport/libp2p.ts'
import type { PeerAccess } from './access.ts'
import type { Duplicates } from './duplicates.ts'

export function watchConnections(
  node: Libp2pNode,
  { access, duplicates }: { readonly access: PeerAccess; readonly duplicates: Duplicates },
  onSeen: NetworkOptions['onSeen'],
): void {
  const peerOf = ({ remotePeer }: Connection) => remotePeer.toString() as PeerId
  const noteSeen = (connection: Connection) => {
    const peer = peerOf(connection)
    if (access.isKnown(peer) || access.isDenied(peer)) onSeen?.(peer, plainHostOf(connection))
  }
  node.addEventListener('connection:open', ({ detail }) => noteSeen(detail))
  node.addEventListener('connection:close', ({ detail }) => {
    noteSeen(detail)
    duplicates.onClosed(peerOf(detail), detail.id)
  })
  node.addEventListener('peer:identify', ({ detail: { connection, agentVersion } }) => {
    if (connection.status !== 'open') return
    const link = {
      process: processIn(agentVersion),
      host: plainHostOf(connection),
      ping: pingerOf(connection),
    }
    duplicates.onIdentified(peerOf(connection), connection.id, link)
  })
}

/** The remote host, without the `::ffff:` prefix that a dual-stack listener adds to IPv4 addresses. */
export function plainHostOf(connection: Connection): string {
  return remoteHostOf(connection).replace(/^::ffff:(?=[\d.]+$)/, '')
}
