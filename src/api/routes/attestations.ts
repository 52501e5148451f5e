// Signatures of validators for contracts on Ethereum (docs/ethereum.md): of a block, of a namespace's range, and of the lists
// of those who sign.
import type { FastifyInstance } from 'fastify'
import {
  type Attestation,
  bytesToHex,
  type Card,
  encodeAttesters,
  encodeRange,
  maxRangeBlocks,
  type SignedList,
} from '../../codec/index.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import type { Attested, NotAttested } from '../ports.ts'
import { patterns } from '../schemas/patterns.ts'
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
import { demandNamespace, namespaceParam } from './proofs.ts'
import { demandKept } from './pruned.ts'
import { heightOf, numberText, sendJson } from './replies.ts'

const tags = ['proofs']
/** A reply ends with the height of the list at this place. */
const changesMax = 32

const card = {
  validator: validatorIndex,
  address: { type: 'string', pattern: '^[0-9a-f]{40}$', description: "The validator's address on Ethereum." },
  card: { ...hexSignature, description: "The voting key's signature of the address." },
} as const
const signature = { ...hexSignature, description: "The address's signature, as contracts take it." }
const attested = {
  threshold: { ...integer, description: 'The power that a contract demands, by the newest set.' },
  attestations: listOf(
    objectOf({ ...card, power: { ...integer, description: 'Its power in the newest set.' }, signature }),
  ),
  declined: { ...listOf(validatorIndex), description: 'Validators that answered without a signature.' },
  silent: { ...listOf(validatorIndex), description: 'Validators that did not answer.' },
}
const signedList = objectOf({
  height: integer,
  list: { ...base64, description: 'The list, as contracts take it.' },
  cards: { ...listOf(objectOf(card)), description: 'The cards of which it is made.' },
  attestations: listOf(objectOf({ ...card, signature })),
})
const refusals = problems(['invalid-parameter', 'not-found', 'pruned', 'busy', 'no-validator'])
const asking =
  'The node asks the validators. Too few signatures are no error, and they are as they came: check and count them, as a contract does.'

function heightText(description: string) {
  return { type: 'string', pattern: patterns.positive, description } as const
}

export function registerAttestationRoutes(scope: FastifyInstance, context: ApiContext): void {
  addBlock(scope, context)
  addRange(scope, context)
  addLists(scope, context)
}

function addBlock(scope: FastifyInstance, { ports }: ApiContext): void {
  const header = { ...base64, description: 'The encoding of the header.' }
  const schema = {
    operationId: 'getAttestations',
    summary: 'Signatures of validators that a block is final, for contracts on Ethereum',
    description: asking,
    tags,
    params: objectOf({ height: heightText('The height of a final block.') }),
    response: {
      ...refusals,
      200: json('Ascending by validator.', objectOf({ height: integer, id: hexHash, header, ...attested })),
    },
  }
  scope.get<{ Params: { height: string } }>(
    '/v1/attestations/:height',
    { schema },
    async (request, reply) => {
      const height = heightOf(request.params.height)
      demandKept(ports, height)
      const found = demandAnswer(await ports.attestations(height), height)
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
    root: { ...hexHash, description: 'The root over their ids, in order.' },
    range: { ...base64, description: 'The encoding of these five fields, as contracts take it.' },
  } as const
  const schema = {
    operationId: 'getRangeAttestations',
    summary:
      "Signatures of validators over all of a namespace's messages in some blocks, for contracts on Ethereum",
    description: `${asking} The range ends early at the latest block, after ${maxRangeBlocks} blocks, or where much was read.`,
    tags,
    querystring: objectOf(
      {
        namespace: namespaceParam,
        from: heightText('The first height.'),
        to: heightText('The last height wanted; absent: as far as possible.'),
      },
      { optional: ['to'] },
    ),
    response: { ...refusals, 200: json('Ascending by validator.', objectOf({ ...facts, ...attested })) },
  }
  type Query = { namespace: string; from: string; to?: string }
  scope.get<{ Querystring: Query }>('/v1/attestations', { schema }, async ({ query }, reply) => {
    const { namespace } = query
    const from = heightOf(query.from)
    const to = query.to === undefined ? Number.POSITIVE_INFINITY : heightOf(query.to)
    demandNamespace(namespace)
    if (to < from) throw new ApiError('invalid-parameter', 'A range cannot end before it begins.')
    demandKept(ports, from)
    const found = demandAnswer(await ports.rangeAttestations({ namespace, from, to }), from)
    const range = base64Of(encodeRange(found.range))
    return sendJson(reply, JSON.stringify({ ...found.range, range, ...attestedJson(found) }))
  })
}

function addLists(scope: FastifyInstance, { ports }: ApiContext): void {
  const fields = {
    newest: { ...signedList, description: 'The list of the newest validators; absent until it is signed.' },
    cards: {
      ...listOf(objectOf(card)),
      description: 'All known cards. Two of one validator cancel each other.',
    },
    changes: { ...listOf(signedList), description: 'Kept lists, oldest first.' },
    hasMore: { type: 'boolean', description: 'Whether more lists follow the height of the last one.' },
  } as const
  const schema = {
    operationId: 'getAttesters',
    summary: 'Signed lists of attesters, by which contracts on Ethereum follow the validators',
    tags,
    querystring: objectOf(
      { after: numberText('Only changes above this height; 0 where absent.') },
      { optional: ['after'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'no-validator']),
      200: json('The node has checked cards and signatures.', objectOf(fields, { optional: ['newest'] })),
    },
  }
  scope.get<{ Querystring: { after?: string } }>('/v1/attesters', { schema }, async ({ query }, reply) => {
    const after = heightOf(query.after ?? '0')
    const { newest, cards, lists } = demandAnswer(await ports.attesters(), after)
    const later = lists.filter(({ height }) => height > after)
    const last = later[changesMax - 1]?.height ?? Number.POSITIVE_INFINITY
    const changes = later.filter(({ height }) => height <= last).map(listJson)
    const hasMore = changes.length < later.length
    const body = { newest: newest && listJson(newest), cards: cards.map(cardJson), changes, hasMore }
    return sendJson(reply, JSON.stringify(body))
  })
}

function demandAnswer<T extends object>(found: T | NotAttested, height: number): T {
  if (found === undefined) throw new ApiError('not-found', `There is no final block ${height} yet.`)
  if (typeof found === 'object') return found
  const sentences = {
    busy: 'This node asks the validators about many blocks already.',
    'no-validator': 'This node is connected to no validator; ask another one.',
  }
  throw new ApiError(found, sentences[found], { retryAfterSeconds: 1 })
}

function cardJson({ validator, address, card }: Card) {
  return { validator, address: bytesToHex(address), card: bytesToHex(card) }
}

function attestationJson(attestation: Attestation) {
  return { ...cardJson(attestation), signature: bytesToHex(attestation.signature) }
}

function attestedJson({ threshold, attestations, declined, silent }: Attested) {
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
