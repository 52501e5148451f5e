// `/v1/account`: the caller's namespaces, rights and quota on this node.
import type { FastifyInstance } from 'fastify'
import type { AccountReply } from '../../../core/types/index.ts'
import { assert } from '../../../util/assert.ts'
import { json } from '../schemas/routes.ts'
import { integer, listOf, nullable, objectOf, text, type TypedSchema } from '../schemas/shared.ts'
import { plainProblems, sendJson } from './replies.ts'

const bytes = (description: string) => nullable({ ...integer, description })
const account = objectOf<AccountReply>({
  name: nullable({ ...text, description: 'Null without a token, and on a node without accounts.' }),
  namespaces: nullable(
    listOf(text, {
      description: 'Where it may write; a final `*` matches any rest. Null: anywhere.',
    }) as TypedSchema,
  ),
  read: { type: 'string', enum: ['none', 'own', 'all'], description: 'The messages that it may read.' },
  bytesPerDay: bytes('Its quota. Null: unlimited.'),
  burstBytes: bytes('The highest balance. Null: unlimited.'),
  balanceBytes: nullable({
    type: 'integer',
    format: 'int64',
    description: 'The quota that it can spend now; negative for a debt. Null: unlimited.',
  }),
})

export function registerAccountRoute(scope: FastifyInstance): void {
  const schema = {
    operationId: 'getAccount',
    summary: "Get the caller's namespaces, quota and balance",
    description: 'Each node keeps its own quota and balance. For the bill, see `/v1/usage`.',
    tags: ['node'],
    response: { ...plainProblems, 200: json("The token's account on this node.", account) },
  }
  scope.get('/v1/account', { schema, config: { shows: 'chain' } }, ({ caller }, reply) => {
    const { account } = caller
    assert(account !== undefined, 'an unknown token has no rights')
    const { namespaces = null, read = 'none', bytesPerDay = null } = account.terms
    const view: AccountReply = {
      name: account.isAnonymous ? null : account.name,
      namespaces,
      read: caller.allows('all') ? 'all' : read,
      bytesPerDay,
      ...balanceOf(bytesPerDay, account.balance),
    }
    return sendJson(reply.header('cache-control', 'no-store'), JSON.stringify(view))
  })
}

function balanceOf(
  bytesPerDay: number | null,
  balance: { readonly bytes: number; readonly maxBytes: number },
) {
  if (bytesPerDay === null) return { burstBytes: null, balanceBytes: null }
  if (bytesPerDay === 0) return { burstBytes: 0, balanceBytes: 0 }
  return { burstBytes: Math.floor(balance.maxBytes), balanceBytes: Math.floor(balance.bytes) }
}
