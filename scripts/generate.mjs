// Writes the examples in config/ and the reference pages in docs/ (`npm run generate`). Tests compare them with the
// program.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './paths.mjs'

const { exampleConfigText, exampleGenesisText } = await import('../src/state/home/examples.ts')

writeFileSync(join(root, 'config', 'config.yaml'), exampleConfigText())
writeFileSync(join(root, 'config', 'genesis.json'), exampleGenesisText())

const { commandReference, configurationReference } = await import('./reference/program.ts')

writeFileSync(join(root, 'docs', 'reference', 'cli.md'), await commandReference())
writeFileSync(join(root, 'docs', 'reference', 'configuration.md'), configurationReference())

const { clientReference } = await import('./reference/client.ts')
const { httpReference } = await import('./reference/http.ts')
const { metricsReference } = await import('./reference/metrics.ts')
const { openApiDocument } = await import('./reference/openapi.ts')

writeFileSync(join(root, 'docs', 'reference', 'client.md'), clientReference())
writeFileSync(join(root, 'docs', 'reference', 'http.md'), httpReference(await openApiDocument()))
writeFileSync(join(root, 'docs', 'reference', 'metrics.md'), metricsReference())
