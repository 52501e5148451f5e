import assert from 'node:assert/strict'
import { test } from 'node:test'
import { supervisorEnvironment } from '../../../../src/client/testing/supervisor-command.ts'

test("a network inherits neither the test's settings nor its loaders", () => {
  const env = {
    HOME: '/h',
    DISEQ_NODE: 'x',
    NODE_V8_COVERAGE: 'c',
    NODE_OPTIONS: '--import tsx -r /a/.pnp.d/b.js',
  }
  assert.deepEqual(supervisorEnvironment(env), { HOME: '/h' })
})

test("a network keeps Yarn's loaders, and protects `open` before they run", () => {
  const loader = '--experimental-loader file:///my%20app/.pnp.loader.mjs'
  for (const hook of ['--require /app/.pnp.cjs', '--require "/my app/.pnp.cjs"', '--require=/app/.pnp.js']) {
    const { NODE_OPTIONS } = supervisorEnvironment({
      NODE_OPTIONS: `--inspect ${hook} ${loader} --import "t s"`,
    })
    assert.equal(NODE_OPTIONS?.replace(/^--require ".*keep-open\.cjs"/, 'first'), `first ${hook} ${loader}`)
  }
})
