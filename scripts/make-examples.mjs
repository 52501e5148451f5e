// Writes the examples in config/ and the reference pages in docs/ (`npm run examples`). Tests compare them with the
// program.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './paths.mjs'

const { exampleConfigText, exampleGenesisText } = await import('../src/home/examples.ts')

writeFileSync(join(root, 'config', 'config.yaml'), exampleConfigText())
writeFileSync(join(root, 'config', 'genesis.json'), exampleGenesisText())

const { commandReference, configurationReference } = await import('./reference/program.ts')

writeFileSync(join(root, 'docs', 'cli.md'), await commandReference())
writeFileSync(join(root, 'docs', 'configuration.md'), configurationReference())

const { clientReference } = await import('./reference/client.ts')
const { httpReference } = await import('./reference/http.ts')
const { metricsReference } = await import('./reference/metrics.ts')
const { createServer } = await import('../src/api/index.ts')
const { defaultLimits } = await import('../src/codec/index.ts')

// The description needs no node behind the routes.
const nothing = () => undefined
const { app } = createServer({
  onPending: nothing,
  onFinalBlock: nothing,
  status: () => ({ genesisHash: '' }),
  limits: () => defaultLimits,
})
const description = (await app.inject('/openapi.json')).json()
await app.close()
writeFileSync(join(root, 'docs', 'client.md'), clientReference())
writeFileSync(join(root, 'docs', 'http.md'), httpReference(description))
writeFileSync(join(root, 'docs', 'run', 'metrics.md'), metricsReference())
