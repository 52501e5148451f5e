// Generates `/openapi.json` (OpenAPI 3.1) from the schemas that validate requests and that tests check responses
// against.
import swagger from '@fastify/swagger'
import type { FastifyInstance } from 'fastify'
import { allSchemas } from './schemas/all.ts'
import { patterns } from './schemas/patterns.ts'

/** Call before any route is added. */
export function describeRoutes(app: FastifyInstance, version: string): void {
  for (const schema of allSchemas) app.addSchema(schema)
  app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'DISEQ node',
        version,
        description:
          'The HTTP API of a DISEQ node, a distributed message sequencer. New clients should use the ' +
          '`/v1` routes; routes tagged "original" respond in plain text, as the original DISEQ did.',
      },
      components: {
        securitySchemes: {
          bearerAuth: {
            type: 'http',
            scheme: 'bearer',
            description: "An account's token, on a node with accounts.",
          },
        },
      },
      // The empty requirement makes the token optional.
      security: [{ bearerAuth: [] }, {}],
      tags: [
        { name: 'messages', description: 'Submit and look up messages' },
        { name: 'blocks', description: 'Final blocks and their order' },
        { name: 'proofs', description: 'Proofs that anyone can verify with the genesis file' },
        { name: 'node', description: "This node's local state" },
        { name: 'service', description: 'Health checks, metrics and the OpenAPI document' },
        { name: 'original', description: 'Compatibility with clients of the original DISEQ' },
      ],
    },
    transform: ({ schema, url, route }) => ({
      schema: route.config?.shows === 'public' ? { ...schema, security: [] } : schema,
      url,
    }),
    transformObject: (document) => {
      const described = 'openapiObject' in document ? document.openapiObject : {}
      return withOpenResponses(withIntegerParameters(withoutChoices(described as object))) as typeof described
    },
    refResolver: {
      buildLocalReference: (json, _baseUri, _fragment, index) =>
        typeof json.$id === 'string' ? json.$id : `def-${index}`,
    },
  })
}

interface Choice {
  readonly type?: string
  readonly pattern?: string
  readonly anyOf?: readonly Choice[]
}
interface SchemaHolder {
  schema?: Choice
}
interface Described {
  readonly parameters?: readonly SchemaHolder[]
  readonly requestBody?: { readonly content: Readonly<Record<string, SchemaHolder>> }
  responses?: unknown
}
interface Document {
  readonly paths?: Record<string, Record<string, Described>>
  readonly components?: { readonly schemas?: Record<string, unknown> }
}

function operationsOf({ paths = {} }: Document): Described[] {
  return Object.values(paths).flatMap((path) => Object.values(path))
}

/** Documents a body or parameter that accepts either one value or an array as just an array, because generated Java
 *  clients do not compile with that union. */
function withoutChoices(document: Document): Document {
  const holders = operationsOf(document).flatMap(({ parameters = [], requestBody }) => [
    ...parameters,
    ...Object.values(requestBody?.content ?? {}),
  ])
  for (const holder of holders) {
    const list = holder.schema?.anyOf?.find(({ type }) => type === 'array')
    if (list !== undefined) holder.schema = list
  }
  return document
}

const minimumOfPattern = new Map<string | undefined, number>([
  [patterns.number, 0],
  [patterns.positive, 1],
])

/** Documents numeric parameters as integers. The node validates their text, because it coerces no types. */
function withIntegerParameters(document: Document): Document {
  for (const parameter of operationsOf(document).flatMap(({ parameters = [] }) => parameters)) {
    const { pattern, ...rest } = parameter.schema ?? {}
    const minimum = minimumOfPattern.get(pattern)
    const integer = { ...rest, type: 'integer', format: 'int64', minimum }
    if (minimum !== undefined) parameter.schema = integer
  }
  return document
}

/** Allows further fields in responses, because later releases add some. Unless a schema says so explicitly, some
 *  generated clients refuse them. Requests stay closed, as the node validates them. */
function withOpenResponses(document: Document): Document {
  const open = (schema: unknown): unknown =>
    JSON.parse(JSON.stringify(schema), (_key, value) => opened(value))
  const operations = operationsOf(document)
  const requests = JSON.stringify(operations.map(({ requestBody }) => requestBody))
  const schemas = document.components?.schemas ?? {}
  for (const operation of operations) operation.responses = open(operation.responses)
  for (const [name, schema] of Object.entries(schemas))
    if (!requests.includes(`"#/components/schemas/${name}"`)) schemas[name] = open(schema)
  return document
}

function opened(
  schema: { readonly additionalProperties?: unknown; readonly properties?: { set?: object } } | null,
): unknown {
  if (schema?.additionalProperties !== false) return schema
  // oapi-codegen gives an open object the method Set, so its Go field needs another name.
  const set = schema.properties?.set && { set: { ...schema.properties.set, 'x-go-name': 'ValidatorSet' } }
  return { ...schema, properties: { ...schema.properties, ...set }, additionalProperties: true }
}
