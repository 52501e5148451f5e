// Schema building blocks: objects, arrays and common field types.
import { patterns } from './patterns.ts'

export type Schema = Readonly<Record<string, unknown>>
export type TypedSchema = Schema & { readonly type: string }

/** An object with exactly these fields. `optional`: fields that may be absent. Pass the type of a reply to have the
 *  compiler compare the fields, because the serializer silently drops those that a schema lacks. */
export function objectOf<Reply = Schema>(
  properties: NoInfer<Readonly<Record<keyof Reply, Schema>>>,
  options: { readonly optional?: readonly string[]; readonly description?: string } = {},
): Schema {
  const { optional = [], description } = options
  const required = Object.keys(properties).filter((name) => !optional.includes(name))
  const named = description === undefined ? {} : { description }
  return { type: 'object', ...named, properties, required, additionalProperties: false }
}

/** Like `objectOf`, for request bodies. Optional fields accept null, because many clients serialize omitted fields that
 *  way. */
export function inputOf(
  properties: Readonly<Record<string, TypedSchema>>,
  options: { readonly optional: readonly string[]; readonly description?: string },
): Schema {
  const fields = Object.entries(properties).map(([name, schema]) => [
    name,
    options.optional.includes(name) ? nullable(schema) : schema,
  ])
  return objectOf(Object.fromEntries(fields), options)
}

export function listOf(items: Schema, limits: Schema = {}): Schema {
  return { type: 'array', items, ...limits }
}

export function ref(name: string): Schema {
  return { $ref: `${name}#` }
}

export function nullable(schema: TypedSchema): Schema {
  return { ...schema, type: [schema.type, 'null'] }
}

export const hexHash = { type: 'string', pattern: patterns.hash } as const
export const hexSignature = { type: 'string', pattern: '^[0-9a-f]{128}$' } as const
/** Without a format, generated clients use a signed 32-bit integer and would show times as negative. */
export const u32 = { type: 'integer', format: 'int64', minimum: 0, maximum: 0xffff_ffff } as const
export const integer = {
  type: 'integer',
  format: 'int64',
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
} as const
export const timeMs = {
  ...integer,
  description: 'Milliseconds since the Unix epoch.',
} as const
export const base64 = { type: 'string', contentEncoding: 'base64' } as const
export const text = { type: 'string' } as const
export const validatorIndex = { ...u32, description: 'Zero-based index in the validator set.' } as const
