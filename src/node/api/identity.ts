// Tells clients which chain and node they have reached. Another network may have taken over the address since a client's
// last request, and several nodes may share it behind a load balancer. A node that has restarted may have lost pending messages,
// so each start is another instance (protocol CL4).
import { randomBytes } from 'node:crypto'
import type { FastifyInstance } from 'fastify'
import { BoundedMap } from '../../util/bounded-map.ts'
import { ApiError } from './errors.ts'

/** The end of a peer id is enough to tell the nodes of one operator apart. */
const nodeIdLength = 12
/** How many senders' latest requests are remembered. */
const sendersMax = 10_000

/** Adds the headers to the responses of `scope`, and refuses a request that is meant for another chain or node. */
export function identify(
  scope: FastifyInstance,
  { genesisHash, peerId }: { readonly genesisHash: string; readonly peerId: string },
): void {
  const nodeId = peerId.slice(-nodeIdLength)
  const instance = randomBytes(6).toString('hex')
  const names = new Set<unknown>([undefined, nodeId, `${nodeId}/${instance}`])
  const isRepeated = repeatDetector()
  scope.addHook('onRequest', (request, reply, done) => {
    reply
      .header('cache-control', 'no-store')
      .header('diseq-genesis-hash', genesisHash)
      .header('diseq-node', nodeId)
      .header('diseq-instance', instance)
    if (isRepeated(request.headers['diseq-request'])) reply.header('diseq-repeated', 'true')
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

/** A proxy may repeat a write whose response it has lost. Its sender would then take its own messages for another's duplicates.
 *  @returns a check of the header `diseq-request`, which is `SENDER/NUMBER` with ascending numbers. */
function repeatDetector(): (header: unknown) => boolean {
  // Its values change in place, because a long-lived map that changes with each request slows garbage collection.
  const bySender = new BoundedMap<string, { number: number }>(sendersMax)
  return (header) => {
    const [, sender, number] = (typeof header === 'string' && /^(\w{1,32})\/(\d{1,15})$/.exec(header)) || []
    if (sender === undefined) return false
    const latest = bySender.get(sender)
    if (latest === undefined) bySender.set(sender, { number: Number(number) })
    else if (Number(number) <= latest.number) return true
    else latest.number = Number(number)
    return false
  }
}
