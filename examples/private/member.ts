// One member of a private namespace (docs/guides/private-data.md). It signs with COMPANY.key, finds the group's keys in
// COMPANY.secrets, and stores in COMPANY-private.sqlite, or in the file of --db.
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { Database } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { connect, replicate, senderOfKey } from 'diseq'
import { groupKey } from './cipher.ts'
import { Group, init, namespace } from './group.ts'

const options = {
  genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
  node: {
    type: 'string',
    multiple: true,
    default: [process.env.DISEQ_NODE || 'http://127.0.0.1:8080'] as string[],
  },
  'token-file': { type: 'string' },
  db: { type: 'string' },
  from: { type: 'string', default: '1' },
} as const
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const [company, command = '', name = '', note = ''] = positionals
if (positionals.length !== { list: 2, confirm: 3, send: 4 }[command])
  throw new Error('expected COMPANY, and then "list", "confirm SECRET" or "send REQUEST NOTE"')

const sender = senderOfKey(readFileSync(`${company}.key`, 'utf8'))
const diseq = await connect({
  nodes: values.node,
  genesisFile: values.genesis,
  tokenFile: values['token-file'],
  sender,
})
const group = new Group(`${company}.secrets`)
const db = new Database(values.db ?? `${company}-private.sqlite`)
const replica = replicate(diseq, db, {
  namespaces: [namespace],
  from: Number(values.from),
  owner: (_, sender) => sender,
  init: (db) => init(db, readFileSync('group.txt', 'utf8').match(/[0-9a-f]{64}/g) ?? []),
  apply: (db, entry) => group.apply(db, entry),
})
await replica.caughtUp()
if (command === 'confirm') {
  const secret = readFileSync(`${company}.secrets/${name}`)
  if (secret.length !== 32) throw new Error(`${name} must be 32 random bytes`)
  console.log(
    await replica.submit({ namespace, data: `confirm ${groupKey(secret).id}` }, { key: randomUUID() }),
  )
} else if (command === 'send')
  console.log(await group.submit({ replica, db, sender: sender.publicKey }, name, note))
else
  for (const row of db.prepare('SELECT number, note FROM notes ORDER BY number').all())
    console.log(`${row.number} ${row.note}`)
await replica.close()
