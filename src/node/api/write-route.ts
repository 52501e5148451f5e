// The routes that submit messages. A request passes the server's checks like any other, and then leaves fastify's
// pipeline, whose stream events, body parser and validators cost more than a small message does.
//
// A write starts when the event loop has read all of its connections. By then a small body has arrived whole, so it is
// parsed, checked and admitted without waiting for I/O. Doing each of those steps for many requests in a row keeps its code in
// the processor's caches, which saves about a quarter of the time. Each request is accepted or refused by itself, and those of
// a connection in their order. The replica then does one lookup and one disk write for all (node/replica/pool/submission.ts).
import assert from 'node:assert/strict'
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptions } from 'fastify'
import { validationError } from './errors.ts'
import { compileSchema } from './validator.ts'

/** Writes that start together, by their connections. One that takes fewer steps overtakes the others, so a connection's
 *  pipelined writes go into separate runs. */
type Run = Map<object, () => void>

/** For each server, the run that the next write may join. */
const openRuns = new WeakMap<object, Run>()

function startSoon(server: object, socket: object, start: () => void): void {
  const open = openRuns.get(server)
  if (open?.has(socket) === false) return void open.set(socket, start)
  const run: Run = new Map([[socket, start]])
  openRuns.set(server, run)
  setImmediate(() => {
    if (openRuns.get(server) === run) openRuns.delete(server)
    for (const each of run.values()) each()
  })
}

/** Adds a POST route. Its schema only describes it: `write` reads and validates the request itself, and resolves to the
 *  body of the response. */
export function addWriteRoute(
  scope: FastifyInstance,
  { url, ...route }: RouteShorthandOptions & { readonly url: string },
  write: (request: FastifyRequest, reply: FastifyReply) => Promise<string>,
): void {
  scope.route({
    ...route,
    method: 'POST',
    url,
    config: { ...route.config, shows: 'write' },
    // This is the last of the `onRequest` hooks. It calls `done` only with an error.
    onRequest: (request, reply, done) => {
      startSoon(scope.server, request.raw.socket, () => {
        write(request, reply)
          .then((text) => void reply.send(text))
          .catch(done)
      })
    },
    handler: () => assert.fail('a write is answered by its hook'),
  })
}

/** Returns a check of one part of a request, which passes a valid value through and throws `ApiError` for any other. */
export function validating<T>(part: 'body' | 'querystring', schema: object): (value: unknown) => T {
  const isValid = compileSchema<T>(schema)
  return (value) => {
    if (isValid(value)) return value
    throw validationError(part, isValid.errors ?? [], value)
  }
}
