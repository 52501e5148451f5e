// Attestation routes for Ethereum contracts (docs/guides/ethereum.md): validators' signatures over a block, over a
// namespace's block range, and over the attester lists.
import type { FastifyInstance } from 'fastify'
import {
  type Attestation,
  bytesToHex,
  type AddressBinding,
  encodeAttesters,
  encodeRange,
  maxRangeBlocks,
  type SignedList,
} from '../../../core/codec/index.ts'
import type {
  AttestationsReply,
  AttestedJson,
  AttestersReply,
  RangeAttestationsReply,
} from '../../../core/types/index.ts'
import { inTurn } from '../budget/read-budget.ts'
import { laneOf, readerOf, takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import type { Attested, NotAttested } from '../ports.ts'
import { json, problems } from '../schemas/routes.ts'
import {
  base64,
  hexHash,
  hexSignature,
  integer,
  listOf,
  objectOf,
  validatorIndex,
} from '../schemas/shared.ts'
import { requireCurrent, stalenessOf } from '../staleness.ts'
import { requireKept } from './pruned.ts'
import { flagText, heightOf, heightText, namespaceParam, numberText, requireNamespace } from './parameters.ts'
import { sendJson } from './replies.ts'

const tags = ['proofs']
/** Page size for attester lists. A page is extended to include all lists at the same height as its last one. */
const changesMax = 32

const card = {
  validator: validatorIndex,
  address: { type: 'string', pattern: '^[0-9a-f]{40}$', description: "The validator's Ethereum address." },
  card: { ...hexSignature, description: "The voting key's signature over the address." },
} as const
const signature = {
  ...hexSignature,
  description: "The address's signature, in the format that contracts expect.",
}
const attested = {
  threshold: {
    ...integer,
    description: 'The voting power that a contract requires, according to the latest validator set.',
  },
  attestations: listOf(
    objectOf({
      ...card,
      power: { ...integer, description: 'Its voting power in the latest validator set.' },
      signature,
    }),
  ),
  declined: { ...listOf(validatorIndex), description: 'Validators that responded without a signature.' },
  silent: { ...listOf(validatorIndex), description: 'Validators that did not respond.' },
}
const signedList = objectOf({
  height: integer,
  list: { ...base64, description: 'The list, in the format that contracts expect.' },
  cards: { ...listOf(objectOf(card)), description: 'The address bindings that make up the list.' },
  attestations: listOf(objectOf({ ...card, signature })),
})
const refusals = problems(['invalid-parameter', 'not-found', 'pruned', 'busy', 'no-validator', 'not-ready'])
const asking =
  'The node requests signatures from the validators and returns them unverified, even if there are too few. Verify and count them as a contract would.'

const ifPruned = 'attesting an older one takes a node and a quorum of validators that keep it'

export function registerAttestationRoutes(scope: FastifyInstance, context: ApiContext): void {
  addBlock(scope, context)
  addRange(scope, context)
  addLists(scope, context)
}

function addBlock(scope: FastifyInstance, { ports }: ApiContext): void {
  const header = { ...base64, description: 'The encoded header.' }
  const schema = {
    operationId: 'getAttestations',
    summary: 'Get attestations that a block is final, for Ethereum contracts',
    description: asking,
    tags,
    params: objectOf({ height: heightText('The height of a final block.') }),
    response: {
      ...refusals,
      200: json(
        'Sorted by validator index.',
        objectOf<AttestationsReply>({ height: integer, id: hexHash, header, ...attested }),
      ),
    },
  }
  scope.get<{ Params: { height: string } }>(
    '/v1/attestations/:height',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const height = heightOf(request.params.height)
      requireKept(ports, height, ifPruned)
      const found = requireAnswer(await ports.attestations(height), height)
      const block = { height, id: found.id, header: base64Of(found.header) }
      return sendJson(reply, JSON.stringify({ ...block, ...attestedJson(found) }))
    },
  )
}

function addRange(scope: FastifyInstance, { ports }: ApiContext): void {
  const facts = {
    namespace: { type: 'string' },
    from: integer,
    to: integer,
    count: { ...integer, description: "The number of the namespace's messages in these blocks." },
    root: { ...hexHash, description: 'The Merkle root of their ids, in order.' },
    range: { ...base64, description: 'These five fields, encoded as contracts expect.' },
  } as const
  const schema = {
    operationId: 'getRangeAttestations',
    summary:
      "Get attestations of a namespace's complete contents in a range of blocks, for Ethereum contracts",
    description: `${asking} The range ends early at the latest block, after ${maxRangeBlocks} blocks unless it is long, or when a read limit is reached.`,
    tags,
    querystring: objectOf(
      {
        namespace: namespaceParam,
        from: heightText('The first height.'),
        to: heightText('The last height. Default: as far as possible.'),
        long: flagText("If true, the range skips other namespaces' blocks."),
      },
      { optional: ['to', 'long'] },
    ),
    response: {
      ...refusals,
      200: json('Sorted by validator index.', objectOf<RangeAttestationsReply>({ ...facts, ...attested })),
    },
  }
  type Query = { namespace: string; from: string; to?: string; long?: string }
  scope.get<{ Querystring: Query }>(
    '/v1/attestations',
    { schema, config: { shows: 'namespaces' } },
    async ({ query }, reply) => {
      const { namespace } = query
      const from = heightOf(query.from)
      const to = query.to === undefined ? Number.POSITIVE_INFINITY : heightOf(query.to)
      requireNamespace(namespace)
      if (to < from) throw new ApiError('invalid-parameter', 'A range cannot end before it starts.')
      requireKept(ports, from, ifPruned)
      const lane = laneOf(reply, { from, count: to - from + 1, tip: ports.tipHeight() })
      // Waiting for the validators takes no turn.
      const answer = await ports.rangeAttestations(
        { namespace, from, to, isLong: query.long === 'true' },
        (read) => inTurn(readerOf(reply).begin(lane), read),
      )
      // The blocks may have been pruned during the read.
      if (answer === undefined) requireKept(ports, from, ifPruned)
      // Every run of a relayer ends here. Clients do not retry `no-validator`, so a cut-off node delays none.
      if (answer === undefined) requireCurrent(ports, 'no-validator')
      const found = requireAnswer(answer, from)
      const range = base64Of(encodeRange(found.range))
      return sendJson(reply, JSON.stringify({ ...found.range, range, ...attestedJson(found) }))
    },
  )
}

function addLists(scope: FastifyInstance, { ports }: ApiContext): void {
  const fields = {
    newest: {
      ...signedList,
      description: "The latest validator set's attester list; absent until it is signed.",
    },
    cards: {
      ...listOf(objectOf(card)),
      description: 'All known address bindings. Two from one validator cancel each other.',
    },
    changes: { ...listOf(signedList), description: 'Stored lists, oldest first.' },
    hasMore: { type: 'boolean', description: 'Whether there are more lists after the last one.' },
  } as const
  const schema = {
    operationId: 'getAttesters',
    summary: 'Get the signed attester lists with which Ethereum contracts track the validator set',
    tags,
    querystring: objectOf(
      {
        after: numberText('Only changes above this height. Default: 0.'),
        stale: flagText(
          'If true, a node that is not ready returns its stored lists, without `newest`, instead of 503.',
        ),
      },
      { optional: ['after', 'stale'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'no-validator', 'not-ready']),
      200: json(
        'Address bindings and signatures, verified by the node.',
        objectOf<AttestersReply>(fields, { optional: ['newest'] }),
      ),
    },
  }
  scope.get<{ Querystring: { after?: string; stale?: string } }>(
    '/v1/attesters',
    { schema, config: { shows: 'chain' } },
    async ({ query }, reply) => {
      const after = heightOf(query.after ?? '0')
      const { cards, lists, ...kept } = requireAnswer(await ports.attesters(), after)
      if (query.stale !== 'true') requireCurrent(ports, 'not-ready')
      const newest = stalenessOf(ports) === undefined ? kept.newest : undefined
      await takeTurn(reply, 'single')
      const later = lists.filter(({ height }) => height > after)
      const last = later[changesMax - 1]?.height ?? Number.POSITIVE_INFINITY
      const changes = later.filter(({ height }) => height <= last).map(listJson)
      const hasMore = changes.length < later.length
      const body = { newest: newest && listJson(newest), cards: cards.map(cardJson), changes, hasMore }
      return sendJson(reply, JSON.stringify(body))
    },
  )
}

function requireAnswer<T extends object>(found: T | NotAttested, height: number): T {
  if (found === undefined) throw new ApiError('not-found', `Block ${height} is not final yet.`)
  if (typeof found === 'object') return found
  const sentences = {
    busy: 'Too many attestation requests are in progress.',
    'no-validator': 'This node is not connected to any validator; try another node.',
  }
  throw new ApiError(found, sentences[found], { retryAfterSeconds: 1 })
}

function cardJson({ validator, address, card }: AddressBinding) {
  return { validator, address: bytesToHex(address), card: bytesToHex(card) }
}

function attestationJson(attestation: Attestation) {
  return { ...cardJson(attestation), signature: bytesToHex(attestation.signature) }
}

function attestedJson({ threshold, attestations, declined, silent }: Attested): AttestedJson {
  const signed = attestations.map((each) => ({ ...attestationJson(each), power: each.power }))
  return { threshold, attestations: signed, declined, silent }
}

function listJson(list: SignedList) {
  return {
    height: list.height,
    list: base64Of(encodeAttesters(list, list.attesters)),
    cards: list.attesters.map(cardJson),
    attestations: list.attestations.map(attestationJson),
  }
}

function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}
