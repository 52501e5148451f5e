// Routes for the validator set at any height, for proofs of its changes, and for the requests to change it.
import type { FastifyInstance } from 'fastify'
import { rulesOf } from '../../../core/codec/index.ts'
import type { ValidatorsReply } from '../../../core/types/index.ts'
import { takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import type { ApiPorts, ChangeRequestsView, ValidatorActivity, ValidatorsView } from '../ports.ts'
import { base64, nullable, text, timeMs, validatorIndex } from '../schemas/parts.ts'
import { json, problems } from '../schemas/routes.ts'
import { hexHash, integer, listOf, objectOf, ref } from '../schemas/shared.ts'
import { heightOf, heightText, numberText } from './parameters.ts'
import { sendJson } from './replies.ts'

export function registerValidatorRoutes(scope: FastifyInstance, context: ApiContext): void {
  addValidators(scope, context)
  addSetChain(scope, context)
  addChangeRequests(scope, context)
}

/** Activity reported for a validator that is not active at the next height. */
const noActivity: ValidatorActivity = {
  signing: { isSigning: false, code: 'follows', reason: 'has no voting power yet' },
  missedVotes: 0,
  lastSignedHeight: null,
}

function addValidators(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getValidators',
    summary: 'Get the validator set and its quorum',
    tags: ['node'],
    querystring: objectOf(
      {
        height: heightText('The height, at most two above the latest final block. Default: the next height.'),
      },
      { optional: ['height'] },
    ),
    response: {
      ...problems(['invalid-parameter', 'not-found']),
      200: json(
        'Former validators keep their index, with voting power 0.',
        objectOf<ValidatorsReply & ValidatorsView & { validatorsHash: string }>({
          faultModel: { type: 'string', enum: ['byzantine', 'crash', 'synchronous'] },
          powerTotal: integer,
          faultyMax: { ...integer, description: 'The tolerated faulty voting power.' },
          quorum: { ...integer, description: 'The voting power required for a quorum.' },
          recentBlocks: {
            ...integer,
            description: 'The number of recent final blocks that `missedVotes` covers.',
          },
          validators: listOf(ref('Validator')),
          height: { ...integer, description: 'The height at which this set applies.' },
          from: { ...integer, description: 'The first height of this set.' },
          verifiedFrom: {
            ...nullable(integer),
            description:
              'The first height at which this node can verify that the set applies; null for none. On a pruned node it may be later than `from`, which then rests on the keys of former validators. Use it in checkpoints.',
          },
          number: { ...integer, description: 'The number of validator set changes up to that height.' },
          set: {
            type: 'string',
            contentEncoding: 'base64',
            description: 'The encoded set; its SHA-256 is the `validatorsHash` in headers.',
          },
          validatorsHash: hexHash,
        }),
      ),
    },
  }
  scope.get<{ Querystring: { height?: string } }>(
    '/v1/validators',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const wanted = request.query.height
      const height = wanted === undefined ? ports.tipHeight() + 1 : heightOf(wanted)
      return sendJson(reply, JSON.stringify(await validatorsAt(ports, height)))
    },
  )
}

async function validatorsAt(ports: ApiPorts, height: number): Promise<object> {
  const known = await ports.validatorSet(height)
  if (known === undefined)
    throw new ApiError('not-found', `The validator set is known only up to height ${ports.tipHeight() + 2}.`)
  const { faultModel, recentBlocks, validators } = ports.validators()
  const { from, verifiedFrom, set } = known
  const { powerTotal, faultyMax, quorum } = rulesOf({ ...set, faultModel }).thresholds
  return {
    faultModel,
    powerTotal,
    faultyMax,
    quorum,
    recentBlocks,
    validators: set.validators.map((validator, index) => {
      const { signing, missedVotes, lastSignedHeight, delays, version } = validators[index] ?? noActivity
      return { index, ...validator, signing, missedVotes, lastSignedHeight, delays, version }
    }),
    height,
    from,
    verifiedFrom,
    number: set.number,
    set: Buffer.from(set.bytes).toString('base64'),
    validatorsHash: set.hash,
  }
}

function addSetChain(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'listValidatorSets',
    summary: 'Get proofs of the validator set changes, which are needed to verify proofs at later heights',
    tags: ['proofs'],
    querystring: objectOf({
      after: numberText('Only changes in blocks above this height; 0 for all.'),
    }),
    response: {
      ...problems(['invalid-parameter', 'not-found']),
      200: json('At least one change, oldest first. More may follow the last.', ref('SetChain')),
    },
  }
  scope.get<{ Querystring: { after: string } }>(
    '/v1/validators/sets',
    { schema, config: { shows: 'chain' } },
    async (request, reply) => {
      const after = heightOf(request.query.after)
      await takeTurn(reply, 'single')
      const proof = await ports.setChain(after)
      if (proof === undefined)
        throw new ApiError('not-found', `The validator set has not changed since block ${after}.`)
      return sendJson(reply, proof)
    },
  )
}

function addChangeRequests(scope: FastifyInstance, { ports }: ApiContext): void {
  const request = objectOf<ChangeRequestsView['requests'][number]>({
    id: { ...text, description: "The request's SHA-256, in hex." },
    needsWholeId: {
      type: 'boolean',
      description: 'Always true: a part of an id does not identify a request.',
    },
    state: { type: 'string', enum: ['open', 'expired', 'applied', 'superseded'] },
    summary: { ...text, description: 'What it changes, in words; empty once it is applied or superseded.' },
    until: timeMs,
    signers: listOf(validatorIndex),
    data: { ...base64, description: 'The request and its signatures, encoded as in `diseq/validators`.' },
  })
  const schema = {
    operationId: 'listChangeRequests',
    summary: 'List the change requests that validators have published',
    tags: ['node'],
    response: {
      ...problems([]),
      200: json(
        'Those with the most voting power come first.',
        objectOf<ChangeRequestsView>({
          height: { ...integer, description: 'The last block that the node has searched for requests.' },
          requests: listOf(request),
        }),
      ),
    },
  }
  scope.get(
    '/v1/validators/requests',
    { schema, config: { shows: 'membership' } },
    async (_request, reply) => {
      await takeTurn(reply, 'single')
      return sendJson(reply, JSON.stringify(ports.changeRequests()))
    },
  )
}
