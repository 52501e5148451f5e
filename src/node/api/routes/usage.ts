// `/v1/usage`: the messages and bytes that namespaces added to the chain in a period (docs/run/accounts.md#billing).
import type { FastifyInstance } from 'fastify'
import { maxNamespaceBytes } from '../../../core/codec/index.ts'
import { patternsOf } from '../access.ts'
import { takeTurn } from '../budget/requests.ts'
import type { ApiContext } from '../context.ts'
import { ApiError } from '../errors.ts'
import { jsonBytes, onDemand } from '../pieces.ts'
import type { UsagePage, UsagePeriod } from '../ports.ts'
import { json, problems } from '../schemas/routes.ts'
import { integer, listOf, nullable, objectOf, text } from '../schemas/shared.ts'
import {
  heightOf,
  listNamespaces,
  numberOf,
  numberText,
  requireNamespace,
  timeFormats,
  timeOf,
} from './parameters.ts'
import { sendJson } from './replies.ts'

const limits = { fallback: 10_000, max: 10_000 }
const patternsMax = 100

interface Query {
  readonly namespace?: readonly string[]
  readonly prefix?: string
  readonly since?: string
  readonly until?: string
  readonly from?: string
  readonly to?: string
  readonly after?: string
  readonly limit?: string
}

const name = { ...text, maxLength: maxNamespaceBytes }
const query = {
  namespace: listOf(
    { ...text, minLength: 1, maxLength: maxNamespaceBytes + 1 },
    {
      maxItems: patternsMax,
      description: `A name, in which a final \`*\` matches any rest. Default: the namespaces of the caller's account, or all.`,
    },
  ),
  prefix: { ...name, description: 'The same as `namespace=PREFIX*`.' },
  since: { ...text, description: `Only blocks at or after this time: ${timeFormats}.` },
  until: { ...text, description: 'Only blocks before this time, which is the `since` of the next period.' },
  from: numberText('The first block to count.'),
  to: numberText('The last block to count.'),
  after: { ...name, description: 'Only namespaces that sort after this, such as `next`.' },
  limit: numberText(`Namespaces to examine: at most ${limits.max}, which is the default.`),
}

const amount = {
  messages: integer,
  bytes: { ...integer, description: "The length of the messages' `data`, decoded." },
}
const page = objectOf<UsagePage>(
  {
    patterns: listOf(text, { description: 'The names and patterns that were counted.' }),
    namespaces: listOf(objectOf({ namespace: text, ...amount }), {
      description: 'Those with messages in the period, sorted by UTF-8 bytes.',
    }),
    total: objectOf(amount, { description: 'The sum of this page.' }),
    next: nullable({
      ...text,
      description: "Null on the last page. Otherwise pass it as `after`, with this page's `from` and `to`.",
    }),
    from: { ...integer, description: 'The first block that was counted.' },
    to: { ...integer, description: 'The last block that was counted; below `from` if there is none.' },
    isPruned: {
      type: 'boolean',
      description: 'True if the period starts before `from`, in blocks that this node has pruned.',
    },
    isOpen: {
      type: 'boolean',
      description:
        "True if this node's chain has not reached the end of the period, so the figures may grow. A block that is dated more than a minute in the future ends no period.",
    },
    endTime: {
      ...integer,
      description:
        'The time of the block that ends the period at `until`, if there is one. Do not bill the period if that is in your future.',
    },
  },
  { optional: ['endTime'] },
)

export function registerUsageRoute(scope: FastifyInstance, { ports }: ApiContext): void {
  const schema = {
    operationId: 'getUsage',
    summary: 'Count the messages and bytes of namespaces in a period',
    description:
      'Computed from the final blocks, so every node gives the same figures unless `isPruned` or `isOpen` is true.',
    tags: ['messages'],
    querystring: objectOf(query, { optional: Object.keys(query) }),
    response: { ...problems(['invalid-parameter', 'not-ready']), 200: json('A page.', page) },
  }
  const options = { schema, preValidation: listNamespaces, config: { shows: 'patterns' } } as const
  scope.get<{ Querystring: Query }>('/v1/usage', options, async (request, reply) => {
    const patterns = patternsOf(request)
    if (patterns === undefined)
      throw new ApiError(
        'invalid-parameter',
        'This account has namespaces, but only reads, and reads everything; name the namespaces to count, or * for all.',
      )
    for (const pattern of patterns) requireNamespace(pattern.replace(/\*$/, ''))
    const { after = '' } = request.query
    const limit = Math.max(1, numberOf(request.query.limit, limits))
    const wanted = { patterns, after, limit, ...periodOf(request.query) }
    const isShort = patterns.length === 1 && patterns[0]?.endsWith('*') === false
    const pace = await takeTurn(reply, isShort ? 'single' : 'backlog')
    const found = await ports.usage(wanted, pace)
    if (found === undefined) {
      const sentence = `This node is still counting its blocks (block ${ports.countedHeight()} of ${ports.tipHeight()}); retry later.`
      throw new ApiError('not-ready', sentence, { retryAfterSeconds: 1 })
    }
    const namespaces = onDemand(found.namespaces, (usage) => usage)
    return sendJson(reply, await jsonBytes({ patterns, ...found, namespaces }, pace))
  })
}

/** @throws ApiError for an invalid time, or a period that ends before it starts. */
function periodOf(query: Query): UsagePeriod {
  const [from, to] = [query.from, query.to].map((given) => (given === undefined ? given : heightOf(given)))
  const [since, until] = (['since', 'until'] as const).map((name) => {
    const given = query[name]
    return given === undefined ? given : timeOf(given, name)
  })
  if ((from ?? 0) > (to ?? Infinity) || (since ?? 0) > (until ?? Infinity))
    throw new ApiError('invalid-parameter', 'The period ends before it starts.')
  return { from, to, since, until }
}
