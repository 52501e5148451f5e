// Checks a request's Content-Type, accepting the common aliases of each media type, and its Content-Encoding.
import type { FastifyInstance } from 'fastify'
import { memoizeLast } from '../../util/memoize-last.ts'
import { ApiError, quoted } from './errors.ts'

export const jsonType = 'application/json'
/** Newline-delimited JSON. */
export const linesType = 'application/x-ndjson'

const jsonTypes = /^(application|text)\/([^\s;/]+\+)?json$/
const linesTypes = /^application\/(x-)?(ndjson|jsonl|json-?lines)$/
const compressions = /^\s*(x-)?(gzip|deflate|br|zstd|compress)\b/i

/** Normalizes each request's Content-Type to one that its route declares, or refuses the request before reading the
 *  body. */
export function nameBodyTypes(scope: FastifyInstance): void {
  scope.addHook('onRequest', (request, _reply, done) => {
    const { headers, routeOptions } = request
    const header = headers['content-type']
    const body = routeOptions.schema?.body as { content?: object } | undefined
    if (body?.content === undefined) return done()
    if (isCompressed(headers['content-encoding'])) return done(compressedBody(headers['content-encoding']))
    if (header === undefined) {
      const hasBody = headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
      return done(hasBody ? unsupportedMediaType(Object.keys(body.content)) : noBody())
    }
    const { type, normalized } = parseContentType(header)
    if (!Object.hasOwn(body.content, type))
      return done(unsupportedMediaType(Object.keys(body.content), header))
    headers['content-type'] = normalized
    done()
  })
}

const parseContentType = memoizeLast((header: string) => {
  const [mediaType = '', ...parameters] = header.split(';')
  const type = canonicalType(mediaType.trim().toLowerCase())
  return { type, normalized: [type, ...parameters.filter((parameter) => parameter.includes('='))].join(';') }
})

/** The charset parameter, such as utf-8; undefined if absent. */
export function charsetOf(contentType: string | undefined): string | undefined {
  return /;\s*charset\s*=\s*"?([^\s;"]+)/i.exec(contentType ?? '')?.[1]
}

export function unsupportedMediaType(types: readonly string[], sent?: string): ApiError {
  const wanted = types.map((type) => `"Content-Type: ${type}"`).join(' or ')
  const instead = sent === undefined ? '' : `, got ${quoted(sent)}`
  return new ApiError('unsupported-media-type', `The request requires the header ${wanted}${instead}.`)
}

function noBody(): ApiError {
  return new ApiError('unsupported-media-type', 'The request has no body and no content type.')
}

export function compressedBody(encoding: string | undefined): ApiError {
  const named = quoted(encoding ?? '')
  return new ApiError(
    'unsupported-media-type',
    `The body is compressed (Content-Encoding ${named}); send it uncompressed.`,
  )
}

export function isCompressed(encoding: string | undefined): boolean {
  return encoding !== undefined && compressions.test(encoding)
}

function canonicalType(mediaType: string): string {
  if (jsonTypes.test(mediaType)) return jsonType
  return linesTypes.test(mediaType) ? linesType : mediaType
}
