// Tests `/openapi.json` with another program: schemathesis (PyPI) sends running nodes described and undescribed
// requests, and compares every reply with the document.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { patterns } from '../../src/node/api/schemas/patterns.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { runProgram } from '../support/spawn.ts'

const isThere = spawnSync('schemathesis', ['--version']).status === 0
const skip = isThere ? false : 'schemathesis is missing'

interface Document {
  readonly paths: Record<string, unknown>
}

test('replies to thousands of generated requests, good and bad, are as the description says', {
  skip,
  timeout: 1_200_000,
}, async (context) => {
  const { addresses, client, folder } = await aLocalNetwork(context)
  const [address = ''] = addresses
  const data = new TextEncoder().encode('to be found')
  const [state] = await client.send([{ data, namespace: 'found' }], { isFinalAwaited: true })
  assert(state?.height !== undefined)

  const described = (await (await fetch(`${address}/openapi.json`)).json()) as Document
  const description = join(folder, 'openapi.json')
  writeFileSync(description, JSON.stringify(withoutTuples(withNumbersAsText(withoutStream(described)))))
  const config = join(folder, 'schemathesis.toml')
  writeFileSync(config, configFor(state.id, state.height))

  const args = ['--config-file', config, '--no-color', 'run', description, '--url', address]
  args.push('--max-examples', '50', '--continue-on-failure', '--request-timeout', '15')
  const { code, out, err } = await runProgram(context, 'schemathesis', args, { cwd: folder })
  const output = `${out}${err}`
  assert.equal(code, 0, output)
  const [, generated = '0', passed = ''] = /(\d+) generated, (\d+) passed/.exec(output) ?? []
  assert.ok(Number(generated) > 1_000, output)
  assert.equal(passed, generated)
  context.diagnostic(`${generated} requests`)
})

/** Streams answer without an end. test/unit/node/api/stream.test.ts and live.test.ts cover them. */
function withoutStream(document: Document): Document {
  const { '/v1/stream': stream, '/v1/live': live, ...paths } = document.paths
  assert.ok(stream !== undefined && live !== undefined)
  return { ...document, paths }
}

/** Numeric parameters are `int64` for generated clients, but a node validates their text, and so takes larger ones too.
 *  schemathesis also reports a false failure for an integer in a path whose value the configuration sets. */
function withNumbersAsText<T>(document: T): T {
  return JSON.parse(JSON.stringify(document), (_key, value) => {
    if (value?.in === undefined || value.schema?.format !== 'int64' || 'maximum' in value.schema) return value
    const pattern = value.schema.minimum === 0 ? patterns.number : patterns.positive
    return { ...value, schema: { type: 'string', pattern } }
  }) as T
}

/** schemathesis reads the tuples of JSON schema 2020-12 like those of older drafts and refuses them. Our own tests
 *  check them unchanged. */
function withoutTuples<T>(document: T): T {
  return JSON.parse(JSON.stringify(document), (_key, value: Record<string, unknown>) => {
    if (!Array.isArray(value?.prefixItems)) return value
    const { prefixItems, ...rest } = value
    return { ...rest, items: { anyOf: prefixItems } }
  }) as T
}

/** Rules that no schema can express are not faults: signatures must verify, heights must not have passed, groups hold
 *  no message twice, and the original distinguished 120 from 120.0. */
function configFor(id: string, height: number): string {
  return `
[[operations]]
include-tag = "original"
checks.positive_data_acceptance.enabled = false

[[operations]]
include-path = "/v1/messages"
checks.positive_data_acceptance.expected-statuses = ["2xx", "409", "422"]

[[operations]]
include-path-regex = "^/v1/operator/"
checks.positive_data_acceptance.expected-statuses = ["403"]

# Longer waits for unknown messages and future blocks outlast the program's patience.
[[operations]]
include-path-regex = "^/v1/(messages/states|messages/proofs|headers)$"
parameters = { "query.waitMs" = "50" }

[[operations]]
include-path-regex = "^/v1/messages/[^sp]"
parameters = { "path.id" = "${id}" }

# No schema can say that a range does not end before it begins.
[[operations]]
include-path = "/v1/trie/{key}/range-proof"
checks.positive_data_acceptance.expected-statuses = ["2xx", "400", "404"]

[[operations]]
include-path-regex = "^/v1/(span|selection)-proofs"
parameters = { "query.namespace" = "found", "query.waitMs" = "50" }
checks.positive_data_acceptance.expected-statuses = ["2xx", "400", "404"]

[[operations]]
include-path-regex = "^/v1/namespaces/.*/blocks"
parameters = { "path.namespace" = "found", "path.height" = "${height}", "query.waitMs" = "50" }

[[operations]]
include-path-regex = "^/v1/namespace-proofs"
parameters = { "query.namespace" = "found", "path.height" = "${height}", "query.waitMs" = "50" }

# No schema can say which dates exist.
[[operations]]
include-path-regex = "^/v1/(namespace-messages|namespaces/[^/]+/messages)$"
parameters = { "query.namespace" = "found", "path.namespace" = "found", "query.since" = "0" }
# A position beyond the tip means that the node is behind.
checks.not_a_server_error.expected-statuses = ["2xx", "4xx", "503"]

# No schema can say that a namespace is counted in bytes, or that a range does not end before it begins.
[[operations]]
include-path = "/v1/attestations"
parameters = { "query.namespace" = "found", "query.from" = "1" }

# The same, and no schema can say which dates exist.
[[operations]]
include-path = "/v1/usage"
parameters = { "query.since" = "0" }
checks.positive_data_acceptance.expected-statuses = ["2xx", "400"]

# It follows links of its own making, such as from block 0 to proofs, which begin with block 1.
[phases.stateful]
checks.positive_data_acceptance.enabled = false
`
}

/** Asynchronous, because the nodes run in this process. */
