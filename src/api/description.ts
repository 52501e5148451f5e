// Generates `/openapi.json` (OpenAPI 3.1) from the schemas that validate requests and that tests check responses
// against.
import swagger from '@fastify/swagger'
import type { FastifyInstance } from 'fastify'
import { allSchemas } from './schemas/all.ts'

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
      tags: [
        { name: 'messages', description: 'Submit and look up messages' },
        { name: 'blocks', description: 'Final blocks and their order' },
        { name: 'proofs', description: 'Proofs that anyone can verify with the genesis file' },
        { name: 'node', description: "This node's local state" },
        { name: 'service', description: 'Health checks, metrics and the OpenAPI document' },
        { name: 'original', description: 'Compatibility with clients of the original DISEQ' },
      ],
    },
    transformObject: (document) => {
      const described = 'openapiObject' in document ? document.openapiObject : {}
      return withoutChoices(described as object) as typeof described
    },
    refResolver: {
      buildLocalReference: (json, _baseUri, _fragment, index) =>
        typeof json.$id === 'string' ? json.$id : `def-${index}`,
    },
  })
}

interface Choice {
  readonly type?: string
  readonly anyOf?: readonly Choice[]
}
interface SchemaHolder {
  schema?: Choice
}
interface Described {
  readonly parameters?: readonly SchemaHolder[]
  readonly requestBody?: { readonly content: Readonly<Record<string, SchemaHolder>> }
}

/** Documents a body or parameter that accepts either one value or an array as just an array, because generated Java
 *  clients do not compile with that union. */
function withoutChoices(document: { readonly paths?: Record<string, Record<string, Described>> }): object {
  const operations = Object.values(document.paths ?? {}).flatMap((path) => Object.values(path))
  const holders = operations.flatMap(({ parameters = [], requestBody }) => [
    ...parameters,
    ...Object.values(requestBody?.content ?? {}),
  ])
  for (const holder of holders) {
    const list = holder.schema?.anyOf?.find(({ type }) => type === 'array')
    if (list !== undefined) holder.schema = list
  }
  return document
}
