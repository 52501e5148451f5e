// A replica that stores and quotes all of each message. replica.py is the same program.
import { createRequire } from 'node:module'
import { Database } from 'node:sqlite'
import { connect, digestTables, replicate } from 'diseq'
import rules from './rules.json' with { type: 'json' }

const [node, genesisFile, file, changeHeight, driver] = process.argv.slice(2)

function leavesOf(value) {
  if (typeof value !== 'object' || value === null) return [value]
  return (Array.isArray(value) ? value : Object.entries(value)).flatMap(leavesOf)
}

function apply(db, { number, namespace, sender, text, content, json }) {
  if (text === 'audit') return digestTables(db)
  const run = (name, ...values) =>
    db
      .prepare(rules[name])
      .all(...values)
      .map(Object.values)
  const results = [json, run('message', number, namespace, sender, text, content)]
  for (const leaf of leavesOf(json)) {
    results.push(run('leaf', number, leaf))
    if (Number.isInteger(leaf)) results.push(run('order', leaf, leaf), leaf * leaf)
  }
  return [...results, run('cancel', number)]
}

const Driver = driver ? createRequire(import.meta.url)(driver) : Database
const [diseq, db] = [await connect({ nodes: [node], genesisFile }), new Driver(file)]
const options = { init: (db) => db.exec(rules.schema.join(';')), apply, owner: (_, sender) => sender }
await replicate(diseq, db, { ...options, namespaces: ['app'], to: Number(changeHeight) }).join()
const replica = replicate(diseq, db, {
  ...options,
  namespaces: ['app/*', 'app'],
  from: Number(changeHeight) + 1,
})
await replica.caughtUp()
await replica.close()
db.close()
