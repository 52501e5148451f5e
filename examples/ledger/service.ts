// One company's replica of the ledger (docs/guides/replicated-application.md). It signs with COMPANY.key, and stores in
// COMPANY.sqlite.
import { DatabaseSync } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { connect, replicate } from 'diseq'
import { serve } from './routes.ts'
import { apply, init, isStrict, namespaces, schema } from './rules.ts'

const options = {
  company: { type: 'string', default: 'acme' },
  genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
  node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] as string[] },
  port: { type: 'string', default: '7071' },
  'token-file': { type: 'string' },
} as const
const { company, genesis, node, port, 'token-file': tokenFile } = parseArgs({ options }).values

const diseq = await connect({ nodes: node, genesisFile: genesis, tokenFile, keyFile: `${company}.key` })
const db = new DatabaseSync(`${company}.sqlite`, { timeout: 5_000 })
db.exec(schema)
const replica = replicate(diseq, db, { namespaces, init, apply, strict: isStrict(db) })
await replica.caughtUp()
await serve(replica, db, Number(port))
await replica.join()
