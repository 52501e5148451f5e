// Nodes do not validate their own schemas at startup.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { allSchemas } from '../../../../src/node/api/schemas/all.ts'

test('every schema of the API is valid JSON Schema', () => {
  const ajv = new Ajv2020()
  assert.ok(allSchemas.length > 0)
  for (const schema of allSchemas) assert.ok(ajv.validateSchema(schema), `${schema.$id}: ${ajv.errorsText()}`)
})
