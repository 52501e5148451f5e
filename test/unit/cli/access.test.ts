import assert from 'node:assert/strict'
import { appendFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { tokenHashOf } from '../../../src/state/accounts/index.ts'
import { resolveOwner } from '../../../src/cli/owners.ts'
import { Client, ClientError } from '../../../src/client/index.ts'
import { makeSet, setOfGenesis } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { checkAccessSettings } from '../../../src/state/home/access-checks.ts'
import { loadConfig, loadSettings } from '../../../src/state/home/config.ts'
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { peerIdOfHome, publicKeysOf, randomKeys } from '../../../src/state/home/keys.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../src/state/home/testnet.ts'
import { findValidator } from '../../../src/state/membership/propose.ts'
import { checked } from '../../../src/state/storage/checked-store.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { putSet } from '../../../src/state/storage/set-records.ts'
import { refuses, succeeds } from '../../support/backups.ts'
import { diseq } from '../../support/operators.ts'
import { tempDir } from '../../support/scope.ts'

test('at a stopped node, undoing a denial adds nothing to the allowlist', async (t) => {
  t.mock.method(Client.prototype, 'status', () =>
    Promise.reject(new ClientError('unreachable', 'stopped', { node: '' })),
  )
  const folder = join(tempDir(t), 'net')
  makeTestnet(folder, defaultTestnetOptions, Date.now())
  const [home, peer] = [join(folder, 'node0'), publicKeysOf(randomKeys()).peerId]
  const listsAfter = async (verb: string, id = peer) => {
    await succeeds('access', verb, id, '--home', home)
    const { allowlist, denylist } = loadConfig({ home, env: {} })
    return [allowlist, denylist]
  }
  assert.deepEqual(await listsAfter('deny'), [[], [peer]])
  assert.deepEqual(await listsAfter('allow'), [[], []])
  assert.deepEqual(await listsAfter('allow'), [[peer], []])
  const validator = peerIdOfHome(join(folder, 'node1'))
  assert.deepEqual(await listsAfter('allow', validator), [[peer], []], 'its entry would outlast its removal')
})

/** A closed home whose node is stopped, and the id of a peer that is no validator. */
function aStoppedHome(t: TestContext) {
  t.mock.method(Client.prototype, 'status', () =>
    Promise.reject(new ClientError('unreachable', 'stopped', { node: '' })),
  )
  const folder = join(tempDir(t), 'net')
  makeTestnet(folder, defaultTestnetOptions, Date.now())
  const home = join(folder, 'node0')
  appendFileSync(homePaths(home).config, 'closed: on\n')
  const argsOf = (line: string) => [...line.split(' '), '--home', home]
  return {
    folder,
    peer: publicKeysOf(randomKeys()).peerId,
    idOf: (name: string) => peerIdOfHome(join(folder, name)),
    run: (line: string) => succeeds(...argsOf(line)),
    fails: (line: string, reason: RegExp) => refuses(reason, ...argsOf(line)),
    config: () => loadConfig({ home, env: {} }),
  }
}

test('a denial in a home with a damaged file applies', async (t) => {
  const { folder, idOf, run, config } = aStoppedHome(t)
  writeFileSync(join(folder, 'node0', 'accounts.yaml'), 'accounts: [')
  assert.match(await run(`access deny ${idOf('node3')}`), /^Denied/)
  assert.deepEqual(config().denylist, [idOf('node3')])
})

test('a stopped home shows its entries with their owners, and takes names', async (t) => {
  const { peer, idOf, run, fails, config } = aStoppedHome(t)
  await run(`access allow ${peer} --of node1`)
  await run(`access allow ${peer}`)
  assert.deepEqual(config().allowlist, [`${peer}@${idOf('node1')}`])
  await run('accounts add theirs --of node1')
  await run('accounts add ours --of node0')
  await run('accounts add guest --of self')
  const shown = await run('access')
  assert.match(shown, new RegExp(`^- +all +all +allowlist, of node1 +never +${peer}$`, 'm'))
  assert.match(shown, /1 token, of node1 .*1 token, of node0 \(self\) .*is not running/ms)
  assert.match(await run('accounts list'), /1 token, of node1$.*1 token, of self$/ms)
  assert.match(await run('access deny node1'), /refused with their owner: peer 12D3\w+, account theirs\.$/)
  assert.match(await run('access'), /^theirs +none +none +1 token, of node1 \(denied\)/m)
  await fails(`access allow ${peer} --of Node2`, /no validator of this name \(did you mean node2\?\)/)
  await fails('access confirm ours', /no entry ours from a backup/)
})

test('no command gives a closed node an entry without an owner', async (t) => {
  const { peer, run, fails, config } = aStoppedHome(t)
  await run('accounts add app --of self')
  for (const line of [
    'accounts add guest',
    'accounts set app --of none',
    `access allow ${peer}`,
    `access allow ${peer} --of none`,
  ])
    await fails(line, /needs an owner, because this node is closed/)
  await run(`access deny ${peer}`)
  await run(`access allow ${peer}`)
  assert.deepEqual([config().allowlist, config().denylist], [[], []])
})

test('the check before an upgrade names every entry that needs an owner, and the commands that give it one', async (t) => {
  const { folder, peer, idOf, run, fails } = aStoppedHome(t)
  const paths = homePaths(join(folder, 'node0'))
  const [sentry, hidden] = [0, 1].map(() => publicKeysOf(randomKeys()).peerId)
  appendFileSync(
    paths.config,
    `allowlist: [${peer}]\npersistentPeers: [/ip4/192.0.2.1/tcp/1/p2p/${sentry}]\nprivatePeerIds: [${hidden}, ${idOf('node1')}]\n`,
  )
  writeFileSync(paths.accounts, 'accounts:\n  app: { bytesPerDay: unlimited, read: all }\n')
  const steps = [...[peer, sentry, hidden].map((id) => `access allow ${id}`), 'accounts set app']
  await fails('accounts list', new RegExp(steps.map((step) => `run "diseq ${step} --of OWNER"`).join(', ')))
  for (const step of steps) await run(`${step} --of node1`)
  await run('accounts list')
  const checkWith = (DISEQ_ALLOWLIST: string) => {
    const home = join(folder, 'node0')
    return checkAccessSettings(home, loadSettings({ home, env: { DISEQ_ALLOWLIST } }))
  }
  await assert.rejects(
    checkWith(peer),
    new RegExp(`write ${peer}@OWNER-ID or ${peer}@self in DISEQ_ALLOWLIST`),
  )
  await checkWith([peer, sentry, hidden].map((id) => `${id}@self`).join())
})

test('the check before an upgrade asks for the owner of a listed former validator', async (t) => {
  const { folder, idOf, run, fails } = aStoppedHome(t)
  const paths = homePaths(join(folder, 'node0'))
  appendFileSync(paths.config, `allowlist: [${idOf('node1')}, ${idOf('node3')}]\n`)
  writeFileSync(paths.accounts, 'accounts: {}\n')
  await run('accounts list')
  const first = setOfGenesis(readGenesisFile(paths.genesis))
  const validators = first.validators.map((each) => (each.name === 'node3' ? { ...each, power: 0 } : each))
  const store = await LevelStore.open(paths.database)
  await checked(store).write(
    putSet({ from: 5, set: makeSet({ ...first, number: first.number + 1, validators }, sha256) }),
    { sync: true },
  )
  await store.close()
  const step = `access allow ${idOf('node3')} --of`
  await fails('accounts list', new RegExp(`or run "diseq ${step} OWNER"$`, 'm'))
  await run(`${step} self`)
  await run('accounts list')
})

test('a mistyped id is neither removed nor denied', async (t) => {
  const { peer, idOf, run, fails, config } = aStoppedHome(t)
  const mistyped = (id: string) => id.replace(/.$/, (last) => (last === 'a' ? 'b' : 'a'))
  await run(`access allow ${peer} --of self`)
  await fails(`access remove ${mistyped(peer)}`, new RegExp(`nothing was changed.*did you mean ${peer}`))
  await fails(`access deny ${peer} ${mistyped(idOf('node1'))}`, /did you mean node1/)
  assert.deepEqual([config().allowlist, config().denylist], [[`${peer}@self`], []])
  assert.match(await run(`access remove ${peer}`), /^Removed/)
  assert.match(await run(`access remove ${peer}`), /^12D3\w+ is not on the allowlist/)
  assert.match(await run(`access deny ${peer}`), /did not know/)
})

test('an id that a proposer has chosen to be refused can be denied as the refusal says', async (t) => {
  const { folder, idOf, run, fails } = aStoppedHome(t)
  const ids = [idOf('node1').replace(/.$/, (last) => (last === 'a' ? 'b' : 'a')), idOf('node0')]
  for (const id of ids) await fails(`access deny ${id}`, /exactly this id, add it to "denylist" in config/)
  const home = join(folder, 'node0')
  appendFileSync(homePaths(home).config, `denylist: [${ids.join(', ')}]\n`)
  await run('access deny node3')
  assert.deepEqual(loadConfig({ home, env: {} }).denylist, [...ids, `${idOf('node3')}@company`])
})

test('a denial is written, and reported, if the node stalls before or after the change', async (t) => {
  for (const answers of [0, 1]) {
    const { folder, idOf, run, config } = aStoppedHome(t)
    const [view = ''] = (await run('access --json')).split('\n')
    // Mocks are restored oldest first, so a second one on top of the first would leave the first in place.
    t.mock.reset()
    t.mock.method(Client.prototype, 'status', async () => ({ peerId: idOf('node0') }))
    let asked = 0
    t.mock.method(globalThis, 'fetch', async (url: unknown) => {
      if (String(url).endsWith('/v1/operator/access') && asked++ < answers) return new Response(view)
      throw new DOMException('The operation was aborted due to timeout', 'TimeoutError')
    })
    if (answers === 0) assert.match(await run('access deny node1'), /^Denied/)
    else {
      const { code, out, err } = await diseq(['access', 'deny', 'node1', '--home', join(folder, 'node0')])
      assert.equal(code, 1)
      assert.match(out + err, /^Denied.*is changed, but the node does not respond/s)
    }
    assert.deepEqual(config().denylist, [`${idOf('node1')}@company`])
    t.mock.reset()
  }
})

test('a restore prints the peers and tokens that it revives', async (t) => {
  const { folder, peer, run } = aStoppedHome(t)
  const [backup, home] = [join(folder, 'backup'), join(folder, 'restored')]
  await run(`access allow ${peer} --of node1`)
  const [token = ''] = (await run('accounts add app --of node1')).split('\n')
  await run(`backup ${backup}`)
  const shown = await succeeds('restore', backup, '--home', home)
  assert.match(
    shown,
    new RegExp(
      `peer ${peer} +listed +of node1\n +token ${tokenHashOf(token).slice(0, 8)} +account app +of node1`,
    ),
  )
})

test("the restore of a signer's home lists no peers, and says to start the signer", async (t) => {
  const { folder, run } = aStoppedHome(t)
  const [backup, home] = [join(folder, 'backup'), join(folder, 'restored')]
  rmSync(homePaths(join(folder, 'node0')).nodeSeed)
  await run(`backup ${backup}`)
  const shown = await succeeds('restore', backup, '--home', home)
  assert.doesNotMatch(shown, /Cannot list|the node/)
  assert.match(shown, /the original signer can never start again.*Start the signer/s)
})

test('an auditor reads everything and writes nothing, and --read all alone is refused', async (t) => {
  const { run, fails } = aStoppedHome(t)
  assert.match(
    await run('accounts add auditor --read-only --of self'),
    /may read everything, and write nothing/,
  )
  await fails('accounts add reader --read all', /add --read-only, or --namespace 'reader\/\*'/)
  await run('accounts add reader --read all --namespace reader/* --of self')
  await run('accounts add narrow --read-only --namespace acme/* --of self')
  assert.match(
    await run('access'),
    /^auditor +all +none .*^reader +all +reader\/\* .*^narrow +acme\/\* +none/ms,
  )
  await run('accounts set reader --read-only')
  assert.match(await run('access'), /^reader +all +none/m)
  await fails('accounts add both --read-only --bytes-per-day 1GB', /cannot be used with/)
})

test('an edit of the accounts keeps an explicit "requireAccounts: off"', async (t) => {
  const { folder, run, config } = aStoppedHome(t)
  appendFileSync(homePaths(join(folder, 'node0')).config, 'requireAccounts: off\n')
  await run('accounts add app')
  await run('accounts rotate app')
  assert.equal(config().requireAccounts, 'off')
})

test('naming an owner lifts no denial', async (t) => {
  const { peer, run, fails, config } = aStoppedHome(t)
  await run(`access deny ${peer}`)
  for (const owner of ['node1', 'self', 'none'])
    await fails(`access allow ${peer} --of ${owner}`, /--of lifts no denial/)
  assert.deepEqual([config().allowlist, config().denylist], [[], [peer]])
})

test("a validator's name is never taken for a keyword or an index", async (t) => {
  const { fails, peer } = aStoppedHome(t)
  for (const name of ['1', 'Self', 'none', peer])
    await fails(`keys --name ${name}`, /name cannot be a number/)
  const validators = ['1', 'Self'].map((name, at) => ({ name, peerId: `id${at}`, power: 1 }))
  const ownerOf = (word: string) =>
    resolveOwner(word, async () => ({ validators, peers: [], self: peer }) as never, {
      note: () => undefined,
    })
  await assert.rejects(ownerOf('Self'), /a validator has this name; pass its peer id, id1/)
  assert.equal(await ownerOf('self'), 'self')
  assert.throws(() => findValidator(validators as never, '1'), /both an index and the name of another/)
  assert.deepEqual(
    ['0', 'id0', 'id1'].map((who) => findValidator(validators as never, who)),
    [0, 0, 1],
  )
})
