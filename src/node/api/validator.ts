// The JSON Schema validator (draft 2020-12, as in OpenAPI 3.1). It is strict about schemas, and never coerces, adds to
// or removes from client input. Each schema is compiled once, when the first route uses it.
import { Ajv2020, type AnySchema, type ValidateFunction } from 'ajv/dist/2020.js'
import { allSchemas } from './schemas/all.ts'

const ajv = new Ajv2020({
  strict: true,
  // These formats are hints for client generators; validation uses the explicit bounds.
  formats: { int64: true, double: true },
  allowUnionTypes: true,
  coerceTypes: false,
  useDefaults: false,
  removeAdditional: false,
  // These two would take a tenth of a node's startup time. A test validates the schemas instead.
  validateSchema: false,
  code: { optimize: false },
})
for (const schema of allSchemas) ajv.addSchema(schema)

/** Keyed by serialized schema, because fastify copies schemas for each route. Bounded by the schemas in the code. */
const compiled = new Map<string, ValidateFunction>()

export function compileSchema<T = unknown>(schema: AnySchema): ValidateFunction<T> {
  const text = JSON.stringify(schema)
  const validate = compiled.get(text) ?? ajv.compile(schema)
  compiled.set(text, validate)
  return validate as ValidateFunction<T>
}
