// Signatures of validators that a block is final, for contracts on Ethereum (docs/ethereum.md).
import type { FastifyInstance } from 'fastify'
import { bytesToHex } from '../../codec/index.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { demandKept } from './pruned.ts'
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
import { heightOf, sendJson } from './replies.ts'

const attestation = objectOf({
  validator: validatorIndex,
  address: { type: 'string', pattern: '^[0-9a-f]{40}$', description: "The validator's address on Ethereum." },
  power: { ...integer, description: 'Its power in the newest set.' },
  card: { ...hexSignature, description: "The voting key's signature of the address." },
  signature: { ...hexSignature, description: "The address's signature of the block, as contracts take it." },
})

export function registerAttestationRoutes(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getAttestations',
    summary: 'Signatures of validators that a block is final, for contracts on Ethereum',
    description:
      'The node asks the validators. Those that do not answer, or do not attest, are missing. The signatures are as they came: check them, as a contract does.',
    tags: ['proofs'],
    params: objectOf({
      height: { type: 'string', pattern: patterns.positive, description: 'The height of a final block.' },
    }),
    response: {
      ...problems(['invalid-parameter', 'not-found', 'pruned', 'busy']),
      200: json(
        'Ascending by validator.',
        objectOf({
          height: integer,
          id: hexHash,
          header: { ...base64, description: 'The encoding of the header.' },
          threshold: { ...integer, description: 'The power that a contract demands, by the newest set.' },
          attestations: listOf(attestation),
        }),
      ),
    },
  }
  scope.get<{ Params: { height: string } }>(
    '/v1/attestations/:height',
    { schema },
    async (request, reply) => {
      const height = heightOf(request.params.height)
      demandKept(ports, height)
      const found = await ports.attestations(height)
      if (found === undefined) throw new ApiError('not-found', `There is no final block ${height} yet.`)
      if (found === 'busy') {
        const sentence = 'This node asks the validators about many blocks already.'
        throw new ApiError('busy', sentence, { retryAfterSeconds: 1 })
      }
      const { id, header, threshold } = found
      const attestations = found.attestations.map(({ validator, power, ...bytes }) => ({
        validator,
        address: bytesToHex(bytes.address),
        power,
        card: bytesToHex(bytes.card),
        signature: bytesToHex(bytes.signature),
      }))
      const encoded = Buffer.from(header).toString('base64')
      return sendJson(reply, JSON.stringify({ height, id, header: encoded, threshold, attestations }))
    },
  )
}
