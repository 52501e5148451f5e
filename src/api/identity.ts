// Tells clients which chain and node they have reached. Another network may have taken over the address since a client's
// last request, and several nodes may share it behind a load balancer. A node that has restarted may have lost pending messages,
// so each start is another instance (protocol CL4).
import { randomBytes } from 'node:crypto'
import type { FastifyInstance } from 'fastify'
import { ApiError } from './errors.ts'

/** The end of a peer id is enough to tell the nodes of one operator apart. */
const nodeIdLength = 12

/** Adds the headers to the responses of `scope`, and refuses a request that is meant for another chain or node. */
export function identify(
  scope: FastifyInstance,
  { genesisHash, peerId }: { readonly genesisHash: string; readonly peerId: string },
): void {
  const nodeId = peerId.slice(-nodeIdLength)
  const instance = randomBytes(6).toString('hex')
  const names = new Set<unknown>([undefined, nodeId, `${nodeId}/${instance}`])
  scope.addHook('onRequest', (request, reply, done) => {
    reply
      .header('cache-control', 'no-store')
      .header('diseq-genesis-hash', genesisHash)
      .header('diseq-node', nodeId)
      .header('diseq-instance', instance)
    const chain = request.headers['diseq-genesis-hash'] ?? genesisHash
    if (chain !== genesisHash && String(chain).toLowerCase() !== genesisHash)
      return done(
        new ApiError(
          'other-chain',
          'This node is not on the chain that the diseq-genesis-hash header names.',
        ),
      )
    if (names.has(request.headers['diseq-node'])) return done()
    done(new ApiError('other-node', 'This is not the node that the diseq-node header names.'))
  })
}
