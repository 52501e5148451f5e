import assert from 'node:assert/strict'
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { homePaths, makeHome } from '../../../src/state/home/home.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import {
  ChainStore,
  ForkFile,
  LevelStore,
  NodeRecordFile,
  SigningRecord,
} from '../../../src/state/storage/index.ts'
import { tempDir } from '../../support/scope.ts'
import { aFullStore } from '../node/replica/full-store.ts'
import { aVote } from '../state/storage/signing/signing-fixture.ts'

async function run(...args: string[]) {
  const [out, err]: [string[], string[]] = [[], []]
  const code = await runCli(args, {
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
  })
  return { code, out: out.join('\n'), err: err.join('\n') }
}

const otherId = 'cd'.repeat(32)

/** The home of a node that has three blocks and met another final one at height 2. */
async function aForkedHome(context: TestContext) {
  const home = tempDir(context)
  const level = await LevelStore.open(homePaths(home).database)
  const chain = await aFullStore(level, 3)
  writeKeys(home, chain.keys[0])
  makeHome({ home, genesis: chain.genesis, config: {} })
  const store = await ChainStore.open({ store: level, genesis: chain.genesis })
  const own = store.readFinalization(2)
  await level.close()
  const file = new ForkFile(homePaths(home).forks)
  const other = { ...own, view: 3, blockId: otherId, signatures: own.signatures.slice(1) }
  await file.save([{ height: 2, finalizations: [own, other] }])
  return { home, ownId: own.blockId, file, genesis: chain.genesis }
}

test('says which blocks are final and who signed both, and changes nothing', async (context) => {
  const { home, ownId, file } = await aForkedHome(context)
  const before = await file.load()
  const { code, out } = await run('fork', '--home', home)
  assert.equal(code, 0)
  assert.match(out, /^fork at height +2$/m)
  assert.match(out, new RegExp(`^local block +${ownId}, signed in view 0 by `, 'm'))
  assert.match(out, new RegExp(`^other block +${otherId}, signed in view 3 by `, 'm'))
  assert.match(out, /^signed both +\S/m)
  assert.match(out, /^follows +neither/m)
  assert.deepEqual(await file.load(), before)
})

test('goes on with its own block and keeps its database, however the id is written', async (context) => {
  const { home, ownId, file } = await aForkedHome(context)
  const { out } = await run('fork', '--home', home, '--follow', ` 0x${ownId.slice(0, 10).toUpperCase()}`)
  assert.equal(out, `${home}: now following block ${ownId} at height 2.`)
  assert.equal((await file.load())[0]?.followed, ownId)
  assert.ok(existsSync(homePaths(home).database))
})

test('puts the database aside to go on with the other block', async (context) => {
  const { home, file } = await aForkedHome(context)
  const { err } = await run('fork', '--home', home, '--follow', otherId)
  assert.match(err, /will resync the chain.*database-left-at-2\.$/)
  assert.equal((await file.load())[0]?.followed, otherId)
  assert.deepEqual(
    readdirSync(home).filter((name) => name.startsWith('database')),
    ['database-left-at-2'],
  )
})

test('warns an operator whose validator went further on the side that it leaves', async (context) => {
  const { home, genesis } = await aForkedHome(context)
  const { hash: genesisHash, faultModel, validators } = genesis
  const record = await SigningRecord.open({
    ...{ genesisHash, faultModel, votingKey: validators[0].votingKey },
    ...{ file: new NodeRecordFile(homePaths(home).signingRecord), sign: () => new Uint8Array(64) },
  })
  await record.signAll([aVote('finalize', 3, 0)])
  await record.close()
  const { err } = await run('fork', '--home', home, '--follow', otherId)
  assert.match(
    err,
    /up to height 3 on that branch, so it will not sign until this branch reaches that height/,
  )
})

test('refuses any other block, too few digits, and a home without a fork', async (context) => {
  const { home, ownId, file } = await aForkedHome(context)
  for (const name of ['ab'.repeat(32), ownId.slice(0, 7), '']) {
    const { code, err } = await run('fork', '--home', home, '--follow', name)
    assert.equal(code, 2)
    assert.match(err, /not one of the two final blocks at height 2/)
  }
  assert.equal((await file.load())[0]?.followed, undefined)
  rmSync(homePaths(home).forks)
  assert.match((await run('fork', '--home', home)).out, /this node has not seen a fork\.$/)
  assert.equal((await run('fork', '--home', home, '--follow', ownId)).code, 2)
})
