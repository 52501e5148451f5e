import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lineOf } from '../../../src/cli/errors.ts'
import { ClientError } from '../../../src/client/index.ts'

const node = 'http://127.0.0.1:8080'

test("a hint continues the node's sentence", () => {
  assert.equal(
    lineOf(new ClientError('busy', 'The quota is used up.', { node })),
    'The quota is used up; retry later, or choose another node with --node',
  )
  assert.equal(lineOf(new ClientError('failed', 'The disk is full.', { node })), 'The disk is full.')
})
