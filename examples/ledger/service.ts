// One company's replica of the ledger (docs/guides/replicated-application.md). It signs with COMPANY.key, and stores in
// COMPANY.sqlite.
import { Database } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { connect, replicate } from 'diseq'
import { serve } from './routes.ts'
import { apply, init, namespaces, owner } from './rules.ts'

const options = {
  company: { type: 'string', default: 'acme' },
  genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
  node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] as string[] },
  port: { type: 'string', default: '7071' },
  /** The highest version of the rules that this company runs. */
  rules: { type: 'string', default: '2' },
  'token-file': { type: 'string' },
} as const
const { company, genesis, node, port, rules, 'token-file': tokenFile } = parseArgs({ options }).values

const diseq = await connect({ nodes: node, genesisFile: genesis, tokenFile, keyFile: `${company}.key` })
const db = new Database(`${company}.sqlite`)
const replica = replicate(diseq, db, { namespaces, init, apply, owner, version: Number(rules) })
await replica.caughtUp()
await serve(replica, db, Number(port))
await replica.join()
