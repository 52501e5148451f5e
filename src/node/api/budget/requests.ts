// Applies the read budget to HTTP requests. A route whose work depends on stored data calls `takeTurn` first. The turn
// lasts until the reply is compressed, and the reply then counts as memory until it has been sent.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Pace } from '../../../util/steps.ts'
import { Compressor, isToCompress } from '../compression.ts'
import { clientOf } from './client.ts'
import type { Lane, ReadBudget, Reader, Turn } from './read-budget.ts'

declare module 'fastify' {
  interface FastifyInstance {
    readBudget: ReadBudget
  }
  interface FastifyRequest {
    reader: Reader | null
    turn: Turn | null
  }
}

/** A smaller reply fits in the socket's buffer, and `maxConnections` bounds their sum. */
const countedMinBytes = 16 * 1024

export function shareBudget(app: FastifyInstance, budget: ReadBudget): void {
  app.decorate('readBudget', budget)
  app.decorateRequest('reader', null)
  app.decorateRequest('turn', null)
}

/** The request's reader, which is closed with its response. */
export function readerOf({ request, raw, server }: FastifyReply): Reader {
  if (request.reader !== null) return request.reader
  const reader = server.readBudget.open(clientOf(request.caller, request.clientAddress), request.raw.socket)
  raw.once('close', () => reader.close())
  request.reader = reader
  return reader
}

/** Waits until the request may read. @throws ReadRefused */
export async function takeTurn(reply: FastifyReply, lane: Lane): Promise<Pace> {
  reply.request.turn = await readerOf(reply).begin(lane)
  return reply.request.turn
}

/** The lane of a request for up to `count` blocks, starting at `from`. */
export function laneOf(
  { server }: FastifyReply,
  { from, count, tip }: { readonly from: number; readonly count: number; readonly tip: number },
): Lane {
  return count <= 1 ? 'single' : server.readBudget.laneFrom(from, tip)
}

/** Ends the request's turn before its reply, so that it can wait for something else. */
export function endTurn(request: FastifyRequest): void {
  request.turn?.end()
  request.turn = null
}

/** Sends the replies of the routes in `scope` within the budget. */
export function budgetReplies(scope: FastifyInstance, encoding: 'gzip' | 'identity'): void {
  const compressor = new Compressor()
  scope.addHook('onSend', (request, reply, payload, done) => {
    const body = typeof payload === 'string' || payload instanceof Buffer ? payload : undefined
    const send = (sent: string | Buffer | undefined): void => {
      if (sent !== undefined && sent.length >= countedMinBytes)
        readerOf(reply).hold(typeof sent === 'string' ? { length: sent.length } : sent)
      endTurn(request)
      done(null, sent ?? payload)
    }
    if (encoding === 'identity' || !isToCompress(reply, body)) return send(body)
    compressor.gzip(body, request.turn ?? undefined).then((compressed) => {
      reply.header('content-encoding', 'gzip')
      send(compressed)
    }, done)
  })
}
