// Calls an API server without a port, and compares every reply with the server's own OpenAPI document. An undescribed
// status, media type or field fails the test.
import assert from 'node:assert/strict'
import { Ajv2020 } from 'ajv/dist/2020.js'
import type { InjectOptions, LightMyRequestResponse } from 'fastify'
import { type ApiOptions, type ApiServer, createServer, WriteBudget } from '../../src/node/api/index.ts'
import { FakeNode } from './api-node.ts'
import { defer } from './scope.ts'
import { waitFor } from './wait.ts'

interface Operation {
  readonly responses: Record<string, { content?: Record<string, object> }>
}
export interface OpenApiDocument {
  readonly openapi: string
  readonly paths: Record<string, Record<string, Operation>>
}

export interface Calls<N> {
  readonly node: N
  readonly server: ApiServer
  /** Replies that the server has reported to `onReply`, as `GET /v1/status 200`. */
  readonly reported: readonly string[]
  readonly call: (request: InjectOptions) => Promise<LightMyRequestResponse>
  readonly get: (url: string, headers?: Record<string, string>) => Promise<LightMyRequestResponse>
  /** Sends `application/json` unless the headers say otherwise. Bodies that are not text are written as JSON. */
  readonly post: (
    url: string,
    body: unknown,
    headers?: Record<string, string>,
  ) => Promise<LightMyRequestResponse>
}

/** A test, or a whole file by its own `after`. */
interface Scope {
  after(end: () => Promise<void>): void
}

/** A server for a fake node. It closes when the test ends. */
export function callsTo(test: Scope, overrides?: Partial<ApiOptions>): Calls<FakeNode>
export function callsTo<N extends FakeNode>(test: Scope, overrides: Partial<ApiOptions>, node: N): Calls<N>
export function callsTo(
  test: Scope,
  overrides: Partial<ApiOptions> = {},
  node = new FakeNode(),
): Calls<FakeNode> {
  const reported: string[] = []
  const writeBudget = overrides.writeBudget ?? new WriteBudget(overrides.now)
  const server = createServer(node, {
    writeBudget,
    onReply: ({ method, route, status }) => reported.push(`${method} ${route} ${status}`),
    ...overrides,
  })
  defer(test, async () => {
    await server.close()
    await waitFor('every request has returned its memory', () => writeBudget.figures()[0]?.heldBytes === 0)
  })
  const call = async (request: InjectOptions): Promise<LightMyRequestResponse> => {
    const reply = await server.app.inject(request)
    const checker = await checkerOf(server)
    checker(request, reply)
    return reply
  }
  return {
    node,
    server,
    reported,
    call,
    get: (url, headers = {}) => call({ method: 'GET', url, headers }),
    post: (url, body, headers = {}) =>
      call({
        method: 'POST',
        url,
        headers: { 'content-type': 'application/json', ...headers },
        payload: typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body),
      }),
  }
}

/** Parts of a reply that the checker reads. */
export interface CheckedReply {
  readonly statusCode: number
  readonly headers: { readonly 'content-type'?: string | undefined }
  readonly body: string
}
export type Checker = (request: InjectOptions, reply: CheckedReply) => void
const checkers = new WeakMap<ApiServer, Promise<Checker>>()
/** By the text of the document, which most servers share. */
const checkersOfDocuments = new Map<string, Checker>()

function checkerOf(server: ApiServer): Promise<Checker> {
  const known = checkers.get(server)
  if (known !== undefined) return known
  const made = server.app.inject({ url: '/openapi.json' }).then((reply) => {
    const checker = checkersOfDocuments.get(reply.body) ?? checkerFor(reply.json())
    checkersOfDocuments.set(reply.body, checker)
    return checker
  })
  checkers.set(server, made)
  return made
}

export function checkerFor(document: OpenApiDocument): Checker {
  const ajv = new Ajv2020({ strict: false, validateFormats: false })
  // The document allows the fields of later releases, but this release must describe all of its own.
  const closed = JSON.stringify(document).replaceAll(
    '"additionalProperties":true',
    '"additionalProperties":false',
  )
  ajv.addSchema(JSON.parse(closed), 'document')
  return (request, reply) => {
    const { method = 'GET', url } = request
    const path = pathOf(document, String(url).split('?', 1)[0] ?? '')
    const operation = path === undefined ? undefined : document.paths[path]?.[method.toLowerCase()]
    // An unknown route has no description. Replies to HEAD have no body.
    if (path === undefined || operation === undefined) return
    const about = `${method} ${url} ${reply.statusCode} ${reply.body.slice(0, 300)}`
    const described = operation.responses[reply.statusCode]
    assert.ok(described !== undefined, `the document has no such status: ${about}`)
    if (described.content === undefined) {
      assert.equal(reply.body, '', about)
      return
    }
    const mediaType = String(reply.headers['content-type']).split(';', 1)[0] ?? ''
    assert.ok(
      Object.hasOwn(described.content, mediaType),
      `not a media type of the document, ${mediaType}: ${about}`,
    )
    const steps = [
      'paths',
      path,
      method.toLowerCase(),
      'responses',
      reply.statusCode,
      'content',
      mediaType,
      'schema',
    ]
    const pointer = steps.map((step) => String(step).replaceAll('~', '~0').replaceAll('/', '~1'))
    const check = ajv.getSchema(`document#/${pointer.map(encodeURIComponent).join('/')}`)
    assert.ok(check !== undefined, `no schema for ${about}`)
    const value: unknown = mediaType.includes('json') ? JSON.parse(reply.body) : reply.body
    assert.ok(check(value), `${ajv.errorsText(check.errors)}: ${about}`)
  }
}

function pathOf(document: OpenApiDocument, path: string): string | undefined {
  if (Object.hasOwn(document.paths, path)) return path
  return Object.keys(document.paths).find((template) => {
    const [parts, templateParts] = [path.split('/'), template.split('/')]
    return (
      parts.length === templateParts.length &&
      parts.every((part, at) => (isParameter(templateParts[at]) ? part !== '' : part === templateParts[at]))
    )
  })
}

function isParameter(part: string | undefined): boolean {
  return part?.startsWith('{') === true
}
