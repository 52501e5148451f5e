// `/v1/blocks`: one final block or a page of them.
import type { FastifyInstance } from 'fastify'
import type { BlockId } from '../../../core/types/index.ts'
import { blockPieces, idOfBlock, orderPieces } from '../block-json.ts'
import { laneOf, takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { bytesOf } from '../pieces.ts'
import { requireKept, sinceKept } from './pruned.ts'
import { patterns } from '../schemas/patterns.ts'
import { json, noContent, problems } from '../schemas/routes.ts'
import { integer, listOf, nullable, objectOf, ref } from '../schemas/shared.ts'
import { heightOf, heightText, numberOf, numberText } from './parameters.ts'
import { sendJson, sendTagged } from './replies.ts'

const defaultLimit = 10
const maxLimit = 100
/** A page ends with the block that takes its text beyond this length, which is that of 4 MiB encoded as base64.
 *  Counting blocks is not enough: one can hold megabytes of data, or a hundred thousand empty messages. */
const maxPageLength = Math.floor((4 * 1024 * 1024 * 4) / 3)

export function registerBlockRoutes(scope: FastifyInstance, context: ApiContext): void {
  addBlock(scope, context)
  addPage(scope, context)
  addOrder(scope, context)
}

function addBlock(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getBlock',
    summary: 'Get a final block',
    tags: ['blocks'],
    params: objectOf({
      height: {
        type: 'string',
        pattern: patterns.heightOrId,
        description: 'Block 0 is the genesis block.',
      },
    }),
    response: {
      ...problems(['invalid-parameter', 'not-found', 'pruned']),
      200: json('The block.', ref('Block')),
      304: noContent,
    },
  }
  scope.get<{ Params: { height: string } }>('/v1/blocks/:height', { schema }, async (request, reply) => {
    const pace = await takeTurn(reply, 'single')
    const { height: wanted } = request.params
    const isLatest = wanted === 'latest'
    const isId = wanted.length === 64
    const named = isId
      ? ports.heightOfBlock(wanted as BlockId)
      : isLatest
        ? ports.tipHeight()
        : heightOf(wanted)
    if (named !== undefined) requireKept(ports, named)
    const block = named === undefined ? undefined : await ports.block(named, pace)
    if (block === undefined)
      throw new ApiError(
        'not-found',
        isId
          ? `Block ${wanted} was not found on this node${sinceKept(ports)}.`
          : `Block ${wanted} is not final yet.`,
      )
    return sendTagged(request, reply, {
      tag: idOfBlock(block),
      text: () => bytesOf(blockPieces(block), pace),
    })
  })
}

function addPage(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'listBlocks',
    summary: 'List final blocks by height',
    tags: ['blocks'],
    querystring: objectOf(
      {
        from: numberText('The first height. By default the page ends with the latest block.'),
        limit: numberText(
          `Maximum number of blocks, capped at ${maxLimit}; fewer may be returned. Default: ${defaultLimit}.`,
        ),
      },
      { optional: ['from', 'limit'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'pruned']),
      200: json(
        'A page of blocks. `next` is the first height of the next page, or null at the latest block.',
        objectOf({ blocks: listOf(ref('Block')), next: nullable(integer) }),
      ),
    },
  }
  scope.get<{ Querystring: { from?: string; limit?: string } }>(
    '/v1/blocks',
    { schema },
    async (request, reply) => {
      const limit = Math.max(1, numberOf(request.query.limit, { fallback: defaultLimit, max: maxLimit }))
      const tip = ports.tipHeight()
      const latest = Math.max(0, tip - limit + 1)
      const fallback = ports.firstHeight() === 1 ? latest : Math.max(latest, ports.firstHeight())
      const from = numberOf(request.query.from, { fallback, max: Number.MAX_SAFE_INTEGER })
      const pace = await takeTurn(reply, laneOf(reply, { from, count: limit, tip }))
      requireKept(ports, from)
      const end = Math.min(tip + 1, from + limit)
      const pieces: (string | Buffer)[] = ['{"blocks":[']
      let next = from
      for (let leftBytes = maxPageLength * pace.pageShare; next < end && leftBytes > 0; next += 1) {
        const block = await ports.block(next, pace)
        if (block === undefined) break
        const bytes = await bytesOf(blockPieces(block), pace)
        leftBytes -= bytes.length
        pieces.push(next === from ? '' : ',', bytes)
      }
      pieces.push(`],"next":${next <= tip ? next : null}}`)
      return sendJson(reply, await bytesOf(pieces, pace))
    },
  )
}

function addOrder(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getBlockOrder',
    summary: "Explain a block's content and order",
    description:
      'The signed pool commitments that the leader attached, and the batches derived from them ' +
      "(docs/protocol.md, section 3.3). The header's commitmentsHash and batchesHash commit to both.",
    tags: ['blocks'],
    params: objectOf({
      height: heightText('The height of a final block.'),
    }),
    response: {
      ...problems(['invalid-parameter', 'not-found', 'pruned']),
      200: json('The order.', ref('BlockOrder')),
      304: noContent,
    },
  }
  scope.get<{ Params: { height: string } }>(
    '/v1/blocks/:height/order',
    { schema },
    async (request, reply) => {
      const height = heightOf(request.params.height)
      const pace = await takeTurn(reply, 'single')
      requireKept(ports, height)
      const order = await ports.blockOrder(height, pace)
      if (order === undefined) throw new ApiError('not-found', `Block ${height} is not final yet.`)
      const { id } = order.block
      return sendTagged(request, reply, {
        tag: id,
        text: () => bytesOf(orderPieces(order), pace),
      })
    },
  )
}
