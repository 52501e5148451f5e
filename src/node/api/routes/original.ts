// The original DISEQ's routes, with the same status codes and byte-identical responses. Where the original rejected a
// request, crashed or responded incorrectly, we return a one-sentence error. All responses are text/plain, even JSON.
// `/commit` and `/propose` are in `signed.ts`.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Message } from '../../../core/types/index.ts'
import { endTurn, readerOf, takeTurn } from '../budget/requests.ts'
import { type ApiContext, readRawBody, submitBody } from '../context.ts'
import { ApiError } from '../errors.ts'
import { debugMessage, jsonBlock, jsonMessage, jsonStateRoot } from '../original-text.ts'
import { bytesOf } from '../pieces.ts'
import { bodyProblems, plain } from '../schemas/routes.ts'
import { listOf } from '../schemas/shared.ts'
import { jsonBodySteps, readJsonBytes, schemaOfShape } from '../strict-json.ts'
import { addWriteRoute } from '../write-route.ts'
import {
  asText,
  listReply,
  originalRoute,
  parseInTurn,
  readOrRefuse,
  sendText,
  takeJsonBodies,
} from './original-style.ts'
import { requireKept } from './pruned.ts'
import { commitmentsOfHeight } from './signed.ts'

const messageShape = { data: 'bytes', timestamp: 'u32' } as const
const maxU32 = 0xffff_ffff
const keyBits = 256
const jsonMessages = listOf(schemaOfShape(messageShape))

/** Registers the routes in their own scope, so that their body parsing does not affect other routes. */
export function registerOriginalRoutes(scope: FastifyInstance, context: ApiContext): void {
  takeJsonBodies(scope, context)
  addSchedule(scope, context)
  addMerkleProof(scope, context)
  addBlock(scope, context)
  addLists(scope, context)
  addTip(scope, context)
}

function addSchedule(scope: FastifyInstance, context: ApiContext): void {
  const { ports } = context
  const route = originalRoute({
    operationId: 'originalSchedule',
    summary: 'Submit a message',
    description: 'Responds once the message is on this node\'s disk. A duplicate also gets "Ok".',
    body: schemaOfShape(messageShape),
    response: { 200: plain('Accepted.', { pattern: '^\\[Ok\\] Message is being sequenced: Message \\{' }) },
    refusals: [...bodyProblems, 'message-too-large', 'over-quota', 'no-validator', 'pool-full', 'not-ready'],
  })
  addWriteRoute(scope, { ...route, url: '/schedule' }, async (request, reply) => {
    const message = await readMessage(request, reply)
    await submitBody(context, request, [message])
    return asText(reply, `[Ok] Message is being sequenced: ${debugMessage(message)}`)
  })

  async function readMessage(request: FastifyRequest, reply: FastifyReply): Promise<Message> {
    const body = await readRawBody(context, request, request.raw)
    const read = await parseInTurn(reply, jsonBodySteps(body, messageShape, ports.limits().maxMessageBytes))
    return readOrRefuse(read, (reason) => new ApiError('message-too-large', reason))
  }
}

function addMerkleProof(scope: FastifyInstance, context: ApiContext): void {
  const { ports, waits, options } = context
  const timeoutMs = options.merkleProofTimeoutMs
  const route = originalRoute({
    operationId: 'originalMerkleProof',
    summary: "Get a message's proof against the latest state root",
    description: `The body is the message's key, as 256 numbers. Waits up to ${timeoutMs} ms for a pending message.`,
    body: listOf({ type: 'integer', minimum: 0, maximum: 1 }, { minItems: keyBits, maxItems: keyBits }),
    response: { 200: plain('The proof, as JSON.', { pattern: '^\\{"nodes":\\[' }) },
    refusals: [...bodyProblems, 'not-found'],
  })
  scope.post('/merkle_proof', route, async (request, reply) => {
    const key = keyOfBits(readOrRefuse(readJsonBytes(request.body as Uint8Array, keyBits), notAKey))
    await takeTurn(reply, 'single')
    const proof = await ports.merkleProof(key)
    if (proof !== undefined) return sendText(reply, proof)

    endTurn(request)
    const wait = { response: reply.raw, timeoutMs }
    const isThere = await waits.run(wait, (signal) => ports.waitForKey(key, signal))
    if (isThere === undefined) {
      throw new ApiError('busy', 'Too many requests are waiting; retry shortly.', {
        retryAfterSeconds: 1,
      })
    }
    if (isThere) await takeTurn(reply, 'single')
    const proofAfterWait = isThere ? await ports.merkleProof(key) : undefined
    if (proofAfterWait !== undefined) return sendText(reply, proofAfterWait)
    throw new ApiError('not-found', 'No final message has this key, and no pending one became final in time.')
  })
}

function addBlock(scope: FastifyInstance, { ports }: ApiContext): void {
  const route = originalRoute({
    operationId: 'originalGetBlock',
    summary: 'Get a block',
    params: {
      type: 'object',
      properties: { height: { type: 'integer', format: 'int64', minimum: 0, maximum: maxU32 } },
    },
    response: {
      200: plain('The block as JSON, or a warning if it does not exist.', {
        pattern: '^(\\{"height":|\\[Warning\\] Requested Block that does not exist$)',
      }),
    },
    refusals: ['invalid-parameter', 'pruned'],
  })
  scope.get<{ Params: { height: string } }>('/get/block/:height', route, async (request, reply) => {
    const { height: text } = request.params
    if (text === '') return reply.callNotFound()
    // Like Rust's u32: a plus sign and leading zeros are allowed.
    const height = /^\+?[0-9]+$/.test(text) ? Number(text) : Number.NaN
    if (!(height <= maxU32)) {
      throw new ApiError(
        'invalid-parameter',
        `The height ${JSON.stringify(text)} is not an integer from 0 to ${maxU32}.`,
      )
    }
    const pace = await takeTurn(reply, 'single')
    requireKept(ports, height)
    const block = await ports.block(height, pace)
    if (block === undefined) return sendText(reply, '[Warning] Requested Block that does not exist')
    const votingKeys = ports.validators().validators.map(({ votingKey }) => votingKey)
    return sendText(reply, await bytesOf(jsonBlock(block, votingKeys), pace))
  })
}

function addLists(scope: FastifyInstance, { ports }: ApiContext): void {
  const pool = originalRoute({
    operationId: 'originalGetPool',
    summary: 'List pending messages',
    response: { 200: plain("In Rust's debug format, or as JSON.", { pattern: '^\\[', also: jsonMessages }) },
  })
  scope.get('/get/pool', pool, async (request, reply) => {
    const { messages, sizeBytes } = await ports.wholePool(await takeTurn(reply, 'single'))
    const items = messages.map(({ message }) => message)
    // The list keeps its messages in memory after they have left the pool.
    readerOf(reply).hold({ length: sizeBytes })
    return listReply(request, reply, { items, asText: debugMessage, asJson: jsonMessage })
  })
  const commitments = originalRoute({
    operationId: 'originalGetCommitments',
    summary: 'List the pool commitments and votes of the current height',
    response: {
      200: plain("In Rust's debug format, or as the JSON that /commit accepts.", {
        pattern: '^\\[',
        also: commitmentsOfHeight.schema,
      }),
    },
  })
  scope.get('/get/commitments', commitments, async (request, reply) => {
    await takeTurn(reply, 'single')
    const votingKeys = ports.validators().validators.map(({ votingKey }) => votingKey)
    const items = commitmentsOfHeight.list(ports.commitments(), votingKeys)
    return listReply(request, reply, { items, ...commitmentsOfHeight.forms })
  })
}

function addTip(scope: FastifyInstance, { ports }: ApiContext): void {
  const height = originalRoute({
    operationId: 'originalGetHeight',
    summary: 'Get the number of blocks, including genesis',
    response: { 200: plain('A number.', { pattern: '^[1-9][0-9]*$' }) },
  })
  scope.get('/get/height', height, (_request, reply) => sendText(reply, String(ports.tipHeight() + 1)))
  const stateRoot = originalRoute({
    operationId: 'originalGetStateRootHash',
    summary: 'Get the root of the trie of all final message data',
    response: { 200: plain('JSON; the hash is null while the trie is empty.', { pattern: '^\\{"hash":' }) },
  })
  scope.get('/get/state_root_hash', stateRoot, async (_request, reply) =>
    sendText(reply, jsonStateRoot(await ports.stateRoot())),
  )
}

function notAKey(): ApiError {
  return new ApiError('invalid-body', `A key must be an array of ${keyBits} numbers, each 0 or 1.`)
}

/** Packs 256 bits into 32 bytes, most significant bit first. */
function keyOfBits(bits: Uint8Array): Uint8Array {
  if (bits.length !== keyBits || bits.some((bit) => bit > 1)) throw notAKey()
  const key = new Uint8Array(keyBits / 8)
  for (const [index, bit] of bits.entries())
    key[index >> 3] = (key[index >> 3] ?? 0) | (bit << (7 - (index & 7)))
  return key
}
