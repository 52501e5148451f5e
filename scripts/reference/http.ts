// Makes docs/reference/http.md from the OpenAPI document of a node.
import assert from 'node:assert/strict'
import { formOfPattern } from '../../src/node/api/schemas/patterns.ts'
import { capital, cell, notice, sentence } from './text.ts'

interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
  readonly format?: string
  readonly pattern?: string
  readonly minimum?: number
  readonly maximum?: number
  readonly maxItems?: number
  readonly description?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}
interface Operation {
  readonly summary: string
  readonly description?: string
  readonly tags: readonly string[]
  readonly parameters?: readonly {
    readonly name: string
    readonly in: string
    readonly required?: boolean
    readonly schema: Schema
    readonly description?: string
  }[]
  readonly requestBody?: { readonly content: Content }
  readonly responses: Readonly<Record<string, { readonly description: string; readonly content?: Content }>>
}
type Content = Readonly<Record<string, { readonly schema: Schema }>>

export interface Description {
  readonly tags: readonly { readonly name: string; readonly description: string }[]
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> }
}

/** Codes of errors that every route has, or every one that takes a body. */
const everywhere = [
  ...['bad-url', 'unauthorized', 'forbidden', 'rate-limited', 'internal', 'busy', 'invalid-parameter'],
  ...['invalid-json', 'request-timeout', 'body-too-large', 'unsupported-media-type', 'invalid-body'],
]
const titles: Readonly<Record<string, string>> = { original: 'For clients of the original DISEQ' }
const intros: Readonly<Record<string, string>> = {
  original:
    'The original DISEQ is an earlier implementation in Rust ([differences](../protocol.md#differences-from-the-original)). These routes keep its clients working.',
}

/** Routes that differ from another only in where the namespace goes. */
const twins: Readonly<Record<string, string>> = {
  'GET /v1/namespace-messages': 'GET /v1/namespaces/{namespace}/messages',
  'GET /v1/namespaces/{namespace}/blocks/{height}': 'GET /v1/namespace-proofs/{height}',
  'GET /v1/namespaces/{namespace}/blocks': 'GET /v1/namespace-proofs',
}
/** Objects that proofs.md specifies, with their sections. */
const proofSections: Readonly<Record<string, string>> = {
  FinalityProof: 'finality-proof',
  NamespaceProof: 'namespace-proof',
  SpanProof: 'span-proof',
  SelectionProof: 'selection-proof',
  TrieProof: 'trie-proof',
  TrieRangeProof: 'trie-range-proof',
  HeaderChain: 'header-chain',
  SetChain: 'set-chains',
  Receipt: 'receipt',
}

export function httpReference({ tags, paths, components }: Description): string {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      route: `${method.toUpperCase()} ${path}`,
      operation,
    })),
  )
  const shapeOf = (name: string) => {
    const { parameters = [], responses } = operations.find(({ route }) => route === name)?.operation ?? {}
    return [parameters.map((parameter) => parameter.name).sort(), responses]
  }
  for (const [route, twin] of Object.entries(twins)) assert.deepEqual(shapeOf(route), shapeOf(twin), route)
  const explained = new Map<string, string>()
  const groups = tags.map(({ name, description }) => {
    const routes = operations.filter(({ operation }) => operation.tags.includes(name))
    const intro = intros[name] ?? sentence(description)
    return `## ${titles[name] ?? capital(name)}\n\n${intro}\n\n${routes.map((route) => routeText(route, explained)).join('\n')}`
  })
  const described = new Set<string>()
  const objects = Object.entries(components.schemas)
    .filter(([name]) => !(name in proofSections))
    .map(([name, schema]) => objectText(name, schema, described))
  return `${notice}\n\n# HTTP API\n\nEvery node serves these routes at its HTTP address, \`http://127.0.0.1:8080\` by default. \`/openapi.json\` describes them for client\ngenerators. For Node and browsers, use the [client library](client.md).\n\nRequests and responses are JSON. Bytes are base64, hashes and keys are hex, and times are milliseconds since the Unix epoch. Path\nparameters are required; query parameters are optional unless marked. Fields marked with \`?\` are optional.\nAn error is a [\`Problem\`](#problem), with a stable \`code\` and a\nhuman-readable \`detail\`. Any route can return 400 \`bad-url\` or \`invalid-parameter\`, 429 \`rate-limited\`, 500 \`internal\` and 503 \`busy\`,\nand on a node with accounts 401 \`unauthorized\` and 403 \`forbidden\`.\nRoutes that take a body can also return 400 \`invalid-json\`, 408 \`request-timeout\`, 413 \`body-too-large\`, 415 \`unsupported-media-type\` and\n422 \`invalid-body\`.\n\n${groups.join('\n')}\n## Objects\n\n[Proofs](proofs.md#json) specifies the proofs and the receipt. A field that several objects share is described where it first appears.\n\n${objects.join('\n')}`
}

/** `explained` collects the route at which each long description of a parameter first appears. */
function routeText(
  { route, operation }: { route: string; operation: Operation },
  explained: Map<string, string>,
): string {
  const twin = twins[route]
  if (twin !== undefined) return twinText(route, twin)
  const { summary, description = '', parameters = [], requestBody, responses } = operation
  const errors = Object.entries(responses).flatMap(([status, { description: codes }]) => {
    const own = codes.split(', ').filter((code) => !everywhere.includes(code))
    return Number(status) < 400 || own.length === 0
      ? []
      : [`${status} ${own.map((code) => `\`${code}\``).join(', ')}`]
  })
  const rows = [
    ...parameters.map(({ name, in: place, required, schema, description: meaning = '' }) => {
      const shown = place === 'path' ? `\`{${name}}\`` : `\`?${name}=\`${required ? ' (required)' : ''}`
      const whole = `${valuesOf(schema)} ${meaning}`.trim()
      const first = explained.get(whole)
      if (first === undefined && whole.length > 100) explained.set(whole, route)
      return [shown, first === undefined ? whole : `As in ${linkTo(first)}.`]
    }),
    ...(requestBody === undefined ? [] : [['body', contentText(requestBody.content)]]),
    ...Object.entries(responses)
      .filter(([status, { content }]) => Number(status) < 400 && content !== undefined)
      .map(([status, { description: meaning, content }]) => {
        const whole = [meaning === summary ? '' : meaning, contentText(content)]
        return [status, whole.filter((part) => part !== '').join(' ')]
      }),
    ['errors', errors.join('; ')],
  ].filter(([, meaning]) => meaning !== '')
  const text = `${sentence(summary)} ${description}`.trim()
  const [only = []] = rows
  if (rows.length === 1 && only[0] === '200') return `### ${route}\n\n${text} Response: ${only[1]}\n`
  return `### ${route}\n\n${text}\n\n${table(rows)}`
}

function twinText(route: string, twin: string): string {
  const place = route.includes('{namespace}') ? 'the path' : '`?namespace=`, where proxies leave `%2F` alone'
  return `### ${route}\n\nThe same as ${linkTo(twin)}, with the namespace in ${place}.\n`
}

function linkTo(route: string): string {
  return `[\`${route}\`](#${route.toLowerCase().replace(/[/{}]/g, '').replace(' ', '-')})`
}

/** The values that a parameter allows, as a sentence; empty for free text. */
function valuesOf({ enum: values, pattern, minimum, maximum, maxItems }: Schema): string {
  if (values !== undefined) return `${values.map((value) => `\`${value}\``).join(' or ')}.`
  if (pattern !== undefined) return capital(sentence(formOfPattern.get(pattern) ?? `matches \`${pattern}\``))
  if (maximum !== undefined) return `An integer from ${minimum ?? 0} to ${maximum}.`
  if (minimum !== undefined) return minimum === 0 ? 'A non-negative integer.' : 'A positive integer.'
  return maxItems === undefined ? '' : `Up to ${maxItems} values.`
}

function contentText(content: Content = {}): string {
  return Object.entries(content)
    .map(([media, { schema }]) => (media.includes('json') ? typeOf(schema) : `\`${media}\``))
    .join(', or ')
}

/** `described` collects the fields, with their descriptions, that the page has explained so far. */
function objectText(
  name: string,
  { description, properties = {}, required = [] }: Schema,
  described: Set<string>,
): string {
  const fields = Object.entries(properties).map(([field, schema]) => ({
    name: fieldName(field, required),
    type: typeOf(schema),
    // Ranges matter only in what clients send.
    meaning: `${name.endsWith('Input') ? valuesOf(schema) : ''} ${schema.description ?? ''}`.trim(),
    key: `${field} ${schema.description}`,
  }))
  // Names that explain themselves, or have been explained, share a line.
  const plain = fields.filter(({ meaning, key }) => meaning === '' || described.has(key))
  const rows = fields
    .filter((field) => !plain.includes(field))
    .map((field) => [field.name, field.type, field.meaning])
  for (const { key } of fields) described.add(key)
  const rest = plain.map((field) => `${field.name} (${field.type})`).join(', ')
  const parts = [
    description === undefined ? '' : `${sentence(description)}\n`,
    rest === '' ? '' : `${rest}\n`,
    table(rows, 3),
  ]
  return `### ${name}\n\n${parts.filter((part) => part !== '').join('\n')}`
}

function fieldName(field: string, required: readonly string[]): string {
  return `\`${field}${required.includes(field) ? '' : '?'}\``
}

/** The type in few words. Objects without a name show their fields, each with its type. */
function typeOf(schema: Schema): string {
  const { $ref, type, enum: values, items, maxItems, anyOf, properties, required = [], format } = schema
  if ($ref !== undefined) {
    const name = $ref.split('/').at(-1) ?? ''
    const section = proofSections[name]
    return `[${name}](${section === undefined ? `#${name.toLowerCase()}` : `proofs.md#${section}`})`
  }
  if (values !== undefined) return values.map((value) => `\`${JSON.stringify(value)}\``).join(', ')
  if (anyOf !== undefined) return anyOf.map(typeOf).join(' or ')
  if (items !== undefined)
    return `list of ${maxItems === undefined ? '' : `up to ${maxItems} `}${typeOf(items)}`
  if (properties !== undefined) {
    const fields = Object.entries(properties).map(
      ([field, each]) => `${fieldName(field, required)}: ${typeOf(each)}`,
    )
    return `{ ${fields.join('; ')} }`
  }
  const names = [type ?? 'any value']
    .flat()
    .map((name) => (format === 'byte' ? name.replace('string', 'base64') : name))
  return names.join(' or ')
}

function table(rows: readonly (readonly string[])[], width = 2): string {
  if (rows.length === 0) return ''
  const line = (cells: readonly string[]) =>
    `|${cells.map((text) => (text === '' ? ' ' : ` ${cell(text)} `)).join('|')}|\n`
  return `${line(Array<string>(width).fill(''))}${line(Array<string>(width).fill('---'))}${rows.map(line).join('')}`
}
