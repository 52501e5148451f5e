// Pages that "npm run generate" makes of the code are current.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { clientReference } from '../../scripts/reference/client.ts'
import { httpReference } from '../../scripts/reference/http.ts'
import { metricsReference } from '../../scripts/reference/metrics.ts'
import { commandReference, configurationReference } from '../../scripts/reference/program.ts'
import { callsTo } from '../support/api-calls.ts'

const page = (name) => readFileSync(new URL(`../../docs/reference/${name}`, import.meta.url), 'utf8')

test('docs/reference/cli.md is that of the commands', async () => {
  assert.equal(page('cli.md'), await commandReference())
})

test('docs/reference/configuration.md is that of the options', () => {
  assert.equal(page('configuration.md'), configurationReference())
})

test('docs/reference/http.md is that of the routes', async (t) => {
  assert.equal(page('http.md'), httpReference((await callsTo(t).get('/openapi.json')).json()))
})

test('docs/reference/client.md is that of the exports', () => {
  assert.equal(page('client.md'), clientReference())
})

test('every export, member and option in docs/reference/client.md has a description', () => {
  assert.deepEqual(page('client.md').match(/^\| `.*` \| +\|$/gm), null)
})

test('every field of an object in docs/reference/http.md has a type', () => {
  assert.deepEqual(page('http.md').match(/\{ `?\w+\??`?(,| \}).*/g), null)
})

test('docs/reference/metrics.md is that of the metrics', () => {
  assert.equal(page('metrics.md'), metricsReference())
})
