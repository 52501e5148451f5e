// The replicas of a release resume with this checkout, in both languages and beside an upgraded node.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { succeeds } from '../support/backups.ts'
import { commandFile } from '../support/command.ts'
import { TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { clientPython, lacksPythonClient } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const checkout = fileURLToPath(new URL('../..', import.meta.url))

/** With calls that look as if they read the clock, and a view that does. */
const schema = JSON.stringify([
  "CREATE TABLE orders (id TEXT, day TEXT DEFAULT (date(0, 'unixepoch'))) STRICT",
  'CREATE TABLE log (line TEXT) STRICT',
  "CREATE TRIGGER logged AFTER INSERT ON orders BEGIN INSERT INTO log VALUES (strftime('%Y', new.day)); END",
  "CREATE VIEW today AS SELECT * FROM orders WHERE day = date('now')",
])

/** Each program submits an order per key. An order's outcome is its number. `DatabaseSync` is the deprecated name that
 *  earlier programs use. */
const programs = {
  typescript: (build: string) => [
    process.execPath,
    '--input-type=module',
    '-e',
    `import { DatabaseSync } from 'node:sqlite'
import { connect, replicate } from ${JSON.stringify(pathToFileURL(join(build, 'src/index.ts')))}
const [node, genesisFile, file, ...keys] = process.argv.slice(1)
let applied = 0
const init = (db) => ${schema}.forEach((statement) => db.exec(statement))
const apply = (db, { id }) => {
  applied += 1
  return db.prepare('INSERT INTO orders (id) VALUES (?)').run(id).lastInsertRowid
}
const diseq = await connect({ nodes: [node], genesisFile, keyFile: 'typescript.key' })
const replica = replicate(diseq, new DatabaseSync(file), { namespaces: ['orders'], init, apply, owner: (_, sender) => sender })
await replica.caughtUp()
const outcomes = []
for (const key of keys) outcomes.push(await replica.submit({ namespace: 'orders', data: key }, { key }).catch(({ code }) => code))
console.log(JSON.stringify({ outcomes, applied, digest: replica.digest().digest }))
await diseq.close()`,
  ],
  python: (build: string) => [
    clientPython() ?? '',
    '-Bc',
    `import json, sqlite3, sys
sys.path.insert(0, ${JSON.stringify(join(build, 'python'))})
import diseq
node, genesis, file, *keys = sys.argv[1:]
applied = []
def init(db):
    for statement in ${schema}:
        db.execute(statement)
def apply(db, entry):
    applied.append(entry)
    return db.execute('INSERT INTO orders (id) VALUES (?)', [entry.id]).lastrowid
client = diseq.Client([node], trust=diseq.Trust(genesis))
db = sqlite3.connect(file, check_same_thread=False)
sender = diseq.Sender.load('python.key')
with diseq.replicate(client, db, namespaces=['orders'], init=init, apply=apply, sender=sender, owner=lambda _, sender: sender) as replica:
    replica.caught_up()
    outcomes = [replica.submit(diseq.Message(key, 'orders'), key=key) for key in keys]
    print(json.dumps({'outcomes': outcomes, 'applied': len(applied), 'digest': replica.digest()['digest']}))`,
  ],
}

async function upgradeReplicas(t: TestContext, release: string): Promise<void> {
  const cwd = tempDir(t)
  for (const language of Object.keys(programs)) await succeeds('sender-key', join(cwd, `${language}.key`))
  const network = await TestNetwork.make(t, { powers: [1] })
  const node = network.node(0)
  const run = async ([program = '', ...source]: string[], file: string, ...keys: string[]) => {
    const args = [...source, node.url, join(node.home, 'genesis.json'), file, ...keys]
    const { code, out, err } = await runProgram(t, program, args, { cwd })
    assert.equal(code, 0, err)
    return JSON.parse(out)
  }
  node.program = join(release, 'src', 'cli', 'main.ts')
  await network.start()
  await run(programs.typescript(release), 'typescript.sqlite', 'a')
  await run(programs.python(release), 'python.sqlite', 'b')

  await node.stop()
  node.program = commandFile
  await network.start()
  const typescript = await run(programs.typescript(checkout), 'typescript.sqlite', 'a', 'c')
  assert.deepEqual([typescript.outcomes, typescript.applied], [[1, 3], 2])
  const notUpgraded = await run(programs.typescript(release), 'new.sqlite')
  assert.deepEqual(notUpgraded, { outcomes: [], applied: 3, digest: typescript.digest })
  const python = await run(programs.python(checkout), 'python.sqlite', 'b', 'd')
  assert.deepEqual([python.outcomes, python.applied], [[2, 4], 2])
  const rebuilt = await run(programs.typescript(checkout), 'rebuilt.sqlite', 'c')
  assert.deepEqual(rebuilt, { outcomes: [3], applied: 4, digest: python.digest })
}

testWithLastRelease('replicas keep their keys and digests across an upgrade', upgradeReplicas, {
  skip: lacksPythonClient(),
})
