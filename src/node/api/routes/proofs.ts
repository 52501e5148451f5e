// Proof routes: message finality, namespace completeness, trie keys and headers. docs/reference/proofs.md specifies the formats,
// and `diseq/verify` verifies them with only the genesis file.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { decodeMessage, hexToBytes, maxNamespaceBytes } from '../../../core/codec/index.ts'
import { linksUpTo, newestHeaderOf, withLinks } from '../../../proofs/attach-sets.ts'
import { maxPatterns, parseSelection, selectionOfName } from '../../../proofs/selection.ts'
import { protocolOfSpans, spanLengths, spanNamespace } from '../../../core/sequencing/spans.ts'
import type { MessageId, ProtocolLimits } from '../../../core/types/index.ts'
import { atCurrentRate } from '../../../util/rate-text.ts'
import type { Pace } from '../../../util/steps.ts'
import { requireMessageRight } from '../access.ts'
import { laneOf, takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { bytesOf, digestOf, jsonPieces } from '../pieces.ts'
import type { Proof } from '../ports.ts'
import { requireKept, sinceKept } from './pruned.ts'
import { json, noContent, problems } from '../schemas/routes.ts'
import { hexHash, listOf, objectOf, ref, type Schema } from '../schemas/shared.ts'
import { nameFinalHeight } from '../staleness.ts'
import {
  flagText,
  heightOf,
  heightText,
  listNamespaces,
  namespaceParam,
  numberOf,
  numberText,
  requireNamespace,
} from './parameters.ts'
import { sendJson, sendTagged } from './replies.ts'

const tags = ['proofs']
const maxHeaders = 1_000
const maxNamespaceBlocks = 1_000

const sets = flagText(
  'If true, include the validator set changes, so that the proof verifies with only the genesis file.',
)

/** Below the usual timeouts of proxies. */
const maxWaitMs = 20_000
const paging = {
  waitMs: numberText(
    `If block from is not final yet, wait this long for it, at most ${maxWaitMs} ms. The latest blocks without a message of the namespace are collected for 500 ms, or longer if the client has many requests waiting. A busy node may not wait.`,
  ),
  maxBytes: numberText("End the proof soon after the namespace's messages in it exceed this size."),
}

interface Paging {
  waitMs?: string
  maxBytes?: string
}

function pagingOf({ waitMs, maxBytes }: Paging): { readonly waitMs: number; readonly maxBytes: number } {
  return {
    waitMs: numberOf(waitMs, { fallback: 0, max: maxWaitMs }),
    maxBytes: numberOf(maxBytes, { fallback: Infinity, max: Infinity }),
  }
}

export function registerProofRoutes(scope: FastifyInstance, context: ApiContext): void {
  // A proof may end before the latest block, so this shows a consumer how far behind it is.
  scope.addHook('onSend', (request, reply, payload, done) => {
    if (request.routeOptions.config.isFollowed && reply.statusCode < 400)
      nameFinalHeight(context.ports, reply)
    done(null, payload)
  })
  addFinality(scope, context)
  addNamespaceBlock(scope, context)
  addNamespaceRange(scope, context)
  addSpans(scope, context)
  addSelection(scope, context)
  addTrie(scope, context)
  addTrieRange(scope, context)
  addHeaders(scope, context)
}

function addFinality(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getMessageProof',
    summary: "Get a proof of a final message's position",
    tags,
    params: objectOf({ id: hexHash }),
    querystring: objectOf(
      {
        trie: flagText(
          "If true, also prove that its data is in the latest header's trie, once it has been added.",
        ),
        height: heightText(
          'Default: the latest block that contains it (on a chain with eras, a message can recur in a later era).',
        ),
        sets,
      },
      { optional: ['trie', 'height', 'sets'] },
    ),
    response: fixedProofReply('FinalityProof', 'The proof.'),
  }
  scope.get<{ Params: { id: string }; Querystring: { trie?: string; height?: string } }>(
    '/v1/messages/:id/proof',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const pace = await takeTurn(reply, 'single')
      const { trie, height } = request.query
      const at = height === undefined ? {} : { height: heightOf(height) }
      if (at.height !== undefined) requireKept(ports, at.height)
      const options = { withTrie: trie === 'true', ...at }
      const id = request.params.id as MessageId
      const tip = ports.tipHeight()
      const proof = await ports.finalityProof(id, options, pace)
      if (proof !== undefined && !request.caller.allows('all'))
        requireMessageRight(request, namespaceOfProof(proof, ports.limits()))
      const text = await textOf(ports, request, proof, pace)
      const [status] = text === undefined && height === undefined ? await ports.messageStates([id]) : []
      if (status?.state === 'final') requireKept(ports, status.height)
      const where = height === undefined ? sinceKept(ports) : ` in block ${height}`
      const absent = `No final message with this id was found on this node${where}.`
      // The proof of a pending message is only awaited, as a block is.
      const isUnaffectedByLag = status?.state === 'pending' || (at.height ?? Infinity) <= tip
      if (text === undefined) throw new ApiError('not-found', absent, { isUnaffectedByLag })
      return options.withTrie ? sendProof(reply, text, absent) : sendFixedProof(reply, text, absent, pace)
    },
  )
}

function namespaceOfProof(finalityProof: string | object, limits: ProtocolLimits): string | undefined {
  const bytes = Buffer.from((jsonOf(finalityProof) as { message: string }).message, 'base64')
  const decoded = decodeMessage(bytes, { ...limits, maxMessageBytes: bytes.length })
  return decoded.ok ? decoded.value.namespace : undefined
}

/** The namespace can also be passed in the query, because proxies decode `%2F` in paths and a path segment cannot be
 *  `.` or `..`. */
const namespaceRoutes = [
  { path: '/v1/namespace-proofs', location: 'querystring', suffix: 'ByQuery' },
  { path: '/v1/namespaces/:namespace/blocks', location: 'params', suffix: '' },
] as const

interface NamespaceRoute {
  Params: { namespace?: string; height: string }
  Querystring: { namespace?: string; from: string; to?: string; limit?: string } & Paging
}

const summaryNames = spanLengths.map((_, below) => spanNamespace(below + 1))

/** The request's namespace. @throws ApiError if this node cannot prove it from that height on. */
async function provableNamespace(
  ports: ApiContext['ports'],
  { params, query }: FastifyRequest<NamespaceRoute>,
  from: number,
): Promise<string> {
  await requireProvable(ports, from)
  const namespace = params.namespace ?? query.namespace ?? ''
  requireNamespace(namespace)
  if (summaryNames.includes(namespace) && (await hasSummaries(ports)))
    throw new ApiError('invalid-namespace', `${namespace} names a summary of blocks, and never has messages.`)
  return namespace
}

async function requireProvable(ports: ApiContext['ports'], from: number): Promise<void> {
  const firstHeight = await ports.firstNamespaceHeight()
  requireKept({ firstHeight: () => firstHeight }, from)
}

async function hasSummaries(ports: ApiContext['ports']): Promise<boolean> {
  const newest = await ports.validatorSet(ports.tipHeight() + 2)
  return (newest?.set.protocol ?? 1) >= protocolOfSpans
}

function addNamespaceBlock(scope: FastifyInstance, { ports }: ApiContext): void {
  const heightParam = heightText('The height of a final block; genesis needs no proof.')
  for (const { path, location, suffix } of namespaceRoutes) {
    const isInQuery = location === 'querystring'
    const schema = {
      operationId: `getNamespaceBlock${suffix}`,
      summary: "Get a namespace's messages in one block, with a completeness or absence proof",
      tags,
      params: objectOf({ ...(isInQuery ? {} : { namespace: namespaceParam }), height: heightParam }),
      // For compatibility, the path form of this route ignores unknown query parameters.
      querystring: isInQuery
        ? objectOf({ namespace: namespaceParam, sets }, { optional: ['sets'] })
        : { type: 'object', properties: { sets } },
      response: namespaceReply(fixedProofReply('NamespaceProof', 'A proof for one block.')),
    }
    scope.get<NamespaceRoute>(
      `${path}/:height`,
      { schema, config: { shows: 'namespaces' } },
      async (request, reply) => {
        const { height } = request.params
        const pace = await takeTurn(reply, 'single')
        const namespace = await provableNamespace(ports, request, heightOf(height))
        const proof = await ports.namespaceProof(namespace, { from: heightOf(height), count: 1 }, pace)
        const text = await textOf(ports, request, proof, pace)
        return sendFixedProof(reply, text, `Block ${height} is not final yet.`, pace)
      },
    )
  }
}

function addNamespaceRange(scope: FastifyInstance, { ports, blockWaits }: ApiContext): void {
  const range = {
    from: heightText('The first height.'),
    limit: numberText(`Maximum number of blocks, capped at ${maxNamespaceBlocks}. Default: 100.`),
    ...paging,
    sets,
  }
  for (const { path, location, suffix } of namespaceRoutes) {
    const isInQuery = location === 'querystring'
    const config = { shows: 'namespaces', isFollowed: true } as const
    const schema = {
      operationId: `listNamespaceBlocks${suffix}`,
      summary: "Get a namespace's messages in consecutive blocks, with a completeness proof",
      description:
        'One finalization covers all the blocks, and each block without the namespace has an absence ' +
        'proof. The range ends early at the latest block or when a read limit is reached; continue ' +
        'after the last proven height.',
      tags,
      ...(isInQuery ? {} : { params: objectOf({ namespace: namespaceParam }) }),
      querystring: objectOf(isInQuery ? { namespace: namespaceParam, ...range } : range, {
        optional: ['limit', 'waitMs', 'maxBytes', 'sets'],
      }),
      response: namespaceReply(proofReply('NamespaceProof', 'A proof for the blocks.')),
    }
    scope.get<NamespaceRoute>(path, { schema, config }, async (request, reply) => {
      const count = numberOf(request.query.limit, { fallback: 100, max: maxNamespaceBlocks })
      const from = heightOf(request.query.from)
      const namespace = await provableNamespace(ports, request, from)
      const { waitMs, maxBytes } = pagingOf(request.query)
      await blockWaits.hold(reply, {
        from,
        to: from + count - 1,
        selection: selectionOfName(namespace),
        waitMs,
      })
      const pace = await turnForRange(ports, reply, { from, count })
      const proof = await ports.namespaceProof(namespace, { from, count: Math.max(1, count), maxBytes }, pace)
      return sendProof(reply, await textOf(ports, request, proof, pace), `Block ${from} is not final yet.`)
    })
  }
}

function pageQuery(namespace: Schema): Schema {
  return objectOf(
    {
      namespace,
      from: heightText('The first height.'),
      to: heightText('The last height. Default: the latest.'),
      ...paging,
      sets,
    },
    { optional: ['to', 'waitMs', 'maxBytes', 'sets'] },
  )
}

function heightsOf(query: { from: string; to?: string }): { readonly from: number; readonly to: number } {
  const from = heightOf(query.from)
  const to = query.to === undefined ? Number.MAX_SAFE_INTEGER : heightOf(query.to)
  if (to < from) throw new ApiError('invalid-parameter', 'to must not be less than from.')
  return { from, to }
}

function addSpans(scope: FastifyInstance, { ports, blockWaits }: ApiContext): void {
  const schema = {
    operationId: 'getSpanProof',
    summary: "Get a namespace's messages in a range of blocks, with a completeness proof that skips blocks",
    description:
      'From protocol 4 on, the proof jumps over spans of blocks, so its size follows the namespace, not the chain. ' +
      'The range ends early at the latest block or when a read limit is reached; continue after the last proven height.',
    tags,
    querystring: pageQuery(namespaceParam),
    response: namespaceReply(proofReply('SpanProof', 'A proof for the blocks.')),
  }
  scope.get<NamespaceRoute>(
    '/v1/span-proofs',
    { schema, config: { shows: 'namespaces', isFollowed: true } },
    async (request, reply) => {
      const { query } = request
      const { from, to } = heightsOf(query)
      const namespace = await provableNamespace(ports, request, from)
      const { waitMs, maxBytes } = pagingOf(query)
      await blockWaits.hold(reply, { from, to, selection: selectionOfName(namespace), waitMs })
      const pace = await turnForRange(ports, reply, { from, count: to - from + 1 })
      const proof = await ports.spanProof(namespace, { from, to, maxBytes }, pace)
      return sendProof(reply, await textOf(ports, request, proof, pace), `Block ${from} is not final yet.`)
    },
  )
}

function addSelection(scope: FastifyInstance, { ports, blockWaits }: ApiContext): void {
  const namespaces = listOf(
    { type: 'string', minLength: 1, maxLength: maxNamespaceBytes + 1 },
    {
      minItems: 1,
      maxItems: maxPatterns,
      description: `A name, in which a final \`*\` matches any rest. Repeat the parameter for up to ${maxPatterns}.`,
    },
  )
  const schema = {
    operationId: 'getSelectionProof',
    summary: 'Get the messages of all namespaces that match some patterns, with a completeness proof',
    description: 'It jumps over blocks and ends early as a span proof does, and works with every protocol.',
    tags,
    querystring: pageQuery(namespaces),
    response: proofReply('SelectionProof', 'A proof for the blocks.'),
  }
  scope.get<{ Querystring: { namespace: readonly string[]; from: string; to?: string } & Paging }>(
    '/v1/selection-proofs',
    { schema, preValidation: listNamespaces, config: { shows: 'patterns', isFollowed: true } },
    async (request, reply) => {
      const { query } = request
      const { from, to } = heightsOf(query)
      const selection = parseSelection(query.namespace)
      if (typeof selection === 'string') throw new ApiError('invalid-parameter', `namespace: ${selection}.`)
      await requireProvable(ports, from)
      const { waitMs, maxBytes } = pagingOf(query)
      await blockWaits.hold(reply, { from, to, selection, waitMs })
      const pace = await turnForRange(ports, reply, { from, count: to - from + 1 })
      const proof = await ports.selectionProof(selection, { from, to, maxBytes }, pace)
      return sendProof(reply, await textOf(ports, request, proof, pace), `Block ${from} is not final yet.`)
    },
  )
}

const trieHeight = heightText(
  'Height of the header to prove against: the latest (default), or one of the 64 before it.',
)

function addTrie(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getTrieProof',
    summary: 'Get a proof that a key is present in or absent from the trie',
    tags,
    params: objectOf({ key: hexHash }),
    querystring: objectOf({ height: trieHeight, sets }, { optional: ['height', 'sets'] }),
    response: {
      ...fixedProofReply('TrieProof', 'A proof of inclusion, or of absence from the whole chain or era.'),
      ...problems(['proof-too-large']),
    },
  }
  scope.get<{ Params: { key: string }; Querystring: { height?: string } }>(
    '/v1/trie/:key/proof',
    { schema },
    async (request, reply) => {
      const { height } = request.query
      const key = hexToBytes(request.params.key)
      const pace = await takeTurn(reply, 'single')
      const proof = await ports.trieProof(key, height === undefined ? undefined : heightOf(height))
      if (proof === 'too-old') throw stateNotKept(ports)
      if (proof === 'too-large')
        throw new ApiError(
          'proof-too-large',
          'The key is absent, but the chain is too long for one proof of that; request a range of heights with /v1/trie/{key}/range-proof?from=HEIGHT, or "diseq proof --key KEY --from HEIGHT".',
        )
      const text = await textOf(ports, request, proof, pace)
      if (height === undefined) return sendProof(reply, text, 'There are no final blocks yet.')
      return sendFixedProof(reply, text, `Block ${height} is not final yet.`, pace)
    },
  )
}

function addTrieRange(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getTrieRangeProof',
    summary: "Get a proof that a key's data is present in or absent from a range of blocks",
    description:
      'The range is widened to whole tries, and limited to the era of the header. A proof of absence may end before `to`; ' +
      'continue after the last height that it proves.',
    tags,
    params: objectOf({ key: hexHash }),
    querystring: objectOf(
      {
        from: heightText('First height of the range.'),
        to: heightText("Last height of the range; by default the header's."),
        height: trieHeight,
        sets,
      },
      { optional: ['to', 'height', 'sets'] },
    ),
    response: proofReply('TrieRangeProof', 'A proof of inclusion or absence.'),
  }
  scope.get<{ Params: { key: string }; Querystring: { from: string; to?: string; height?: string } }>(
    '/v1/trie/:key/range-proof',
    { schema },
    async (request, reply) => {
      const { query } = request
      const from = heightOf(query.from)
      const [to, height] = [query.to, query.height].map((text) =>
        text === undefined ? undefined : heightOf(text),
      )
      if (to !== undefined && to < from)
        throw new ApiError('invalid-parameter', 'to must not be less than from.')
      const pace = await takeTurn(reply, 'single')
      const proof = await ports.trieRangeProof(hexToBytes(request.params.key), { from, to, height })
      if (proof === 'too-old') throw stateNotKept(ports)
      return sendProof(
        reply,
        await textOf(ports, request, proof, pace),
        `There is no final block ${Math.max(from, height ?? 0)} yet, or from is above height.`,
      )
    },
  )
}

function stateNotKept(ports: ApiContext['ports']): ApiError {
  return new ApiError(
    'not-found',
    `That state has been pruned; only those of the latest 65 blocks are kept${atCurrentRate(65, ports.status().blocksPerDay)}, and none of an earlier era.`,
    { isUnaffectedByLag: true },
  )
}

function addHeaders(scope: FastifyInstance, { ports, blockWaits }: ApiContext): void {
  const schema = {
    operationId: 'listHeaders',
    summary: "Get consecutive headers and the last one's finalization, for light clients",
    tags,
    querystring: objectOf(
      {
        from: heightText('The first height.'),
        limit: numberText(`Maximum number of headers, capped at ${maxHeaders}. Default: 100.`),
        waitMs: numberText(`If block from is not final yet, wait this long for it, at most ${maxWaitMs} ms.`),
        sets,
      },
      { optional: ['limit', 'waitMs', 'sets'] },
    ),
    response: proofReply('HeaderChain', 'At least one header.'),
  }
  scope.get<{ Querystring: { from: string; limit?: string } & Paging }>(
    '/v1/headers',
    { schema, config: { shows: 'chain', isFollowed: true } },
    async (request, reply) => {
      const count = numberOf(request.query.limit, { fallback: 100, max: maxHeaders })
      const from = heightOf(request.query.from)
      await blockWaits.hold(reply, { from, to: from, waitMs: pagingOf(request.query).waitMs })
      const pace = await turnForRange(ports, reply, { from, count })
      const proof = await ports.headers({ from, count: Math.max(1, count) }, pace)
      return sendProof(reply, await textOf(ports, request, proof, pace), `Block ${from} is not final yet.`)
    },
  )
}

/** @throws ApiError `pruned`, also if the first block was pruned while the request waited. */
async function turnForRange(
  ports: ApiContext['ports'],
  reply: FastifyReply,
  range: { readonly from: number; readonly count: number },
): Promise<Pace> {
  const pace = await takeTurn(reply, laneOf(reply, { ...range, tip: ports.tipHeight() }))
  requireKept(ports, range.from)
  return pace
}

/** Serializes a proof. Adds the proofs of validator set changes only on request, because 0.1.0 verifiers reject unknown
 *  fields. */
async function textOf(
  ports: ApiContext['ports'],
  { query }: FastifyRequest,
  proof: Proof,
  pace: Pace,
): Promise<Buffer | undefined> {
  if (proof === undefined) return undefined
  if ((query as { sets?: string }).sets !== 'true')
    return bytesOf(typeof proof === 'string' ? [proof] : jsonPieces(proof), pace)
  const value = jsonOf(proof)
  const read = async (after: number): Promise<unknown> => {
    const chain = await ports.setChain(after)
    await pace.pause()
    return JSON.parse(chain ?? 'null')
  }
  const links = await linksUpTo(newestHeaderOf(value)?.height ?? 0, read)
  return bytesOf(jsonPieces(withLinks(value, links)), pace)
}

function jsonOf(proof: string | object): unknown {
  return typeof proof === 'string' ? JSON.parse(proof) : proof
}

function proofReply(name: string, description: string): Record<number, Schema> {
  return { ...problems(['invalid-parameter', 'not-found', 'pruned']), 200: json(description, ref(name)) }
}

function namespaceReply(replies: Record<number, Schema>): Record<number, Schema> {
  return { ...replies, ...problems(['invalid-namespace']) }
}

/** Response schemas for a route whose result may have an ETag. */
function fixedProofReply(name: string, description: string): Record<number, Schema> {
  return { ...proofReply(name, description), 304: noContent }
}

/** Sends a cacheable proof. The proven fact never changes, though another node may prove it with different votes. */
async function sendFixedProof(
  reply: FastifyReply,
  text: Buffer | undefined,
  absent: string,
  pace: Pace,
): Promise<FastifyReply> {
  if (text === undefined) throw new ApiError('not-found', absent)
  const tag = await digestOf(text, pace)
  return sendTagged(reply.request, reply, { tag, text: async () => text })
}

function sendProof(reply: FastifyReply, text: Buffer | undefined, absent: string): FastifyReply {
  if (text === undefined) throw new ApiError('not-found', absent)
  return sendJson(reply, text)
}
