// A request's way from operator to operator, by the commands alone.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { readIncoming, requireChosenPowers } from '../../../src/cli/commands/validators/incoming-records.ts'
import { runCli } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import { validatorRecordOf } from '../../../src/state/home/validator-record.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { HeaderChain } from '../../support/chains/header-chain.ts'
import { HeaderNode } from '../../support/chains/header-node.ts'
import { tempDir } from '../../support/scope.ts'
import { aValidator, keysOf } from '../../support/set-changes.ts'

const scratch = tempDir()

const node = new HeaderNode(new HeaderChain().add().add())
/** That of person 4, who joins. */
let peerId = aValidator(4).peerId
const { status } = node
node.status = () => ({ ...status.call(node), peerId })
globalThis.fetch = fetchOf({ 'http://a': node })

async function run(args: readonly string[], input = '') {
  const [out, err]: [string[], string[]] = [[], []]
  const terminal: Terminal = {
    env: { DISEQ_NODE: 'http://a' },
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {
      yield new TextEncoder().encode(input)
    },
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  }
  const isLocal = args[0] === 'verify'
  const code = await runCli([...args, ...(isLocal ? [] : ['--node', 'http://a'])], terminal)
  return { code, out: out.join('\n'), err: err.join('\n') }
}

function saved(name: string, text: string): string {
  const path = join(scratch, name)
  writeFileSync(path, text)
  return path
}

function homeOf(person: number): string {
  const home = join(scratch, `home${person}`)
  writeKeys(home, keysOf(person))
  return home
}

const homes = [0, 1, 2, 3, 4].map(homeOf)
const record = (person: number) =>
  saved(
    `person${person}.json`,
    JSON.stringify(validatorRecordOf(keysOf(person), { name: `person ${person}`, power: 3 })),
  )
const sign = (request: string, person: number, input = 'yes\nyes\n') =>
  run(['validators', 'sign', request, '--home', homes[person] ?? ''], input)

describe('a request', () => {
  let request = ''
  const approvals: string[] = []

  test('is made from records and names, and explained', async () => {
    const { code, out, err } = await run([
      'validators',
      'propose',
      '--add',
      `${record(4)}=1`,
      '--remove',
      'person 0',
    ])
    assert.equal(code, 0, err)
    assert.match(err, /^leaves +"person 0" \(validator 0\), power 1 to 0, voting key [0-9a-f]{64}, node /m)
    assert.match(err, /^joins +"person 4" \(validator 4\), power 1, /m)
    assert.match(err, /^after +4 validators, voting power 4; quorum 3, tolerates 1 faulty$/m)
    assert.match(err, /validators ready/)
    request = saved('change.json', out)
  })

  test('asks nobody to run "validators ready" if no validator joins', async () => {
    const { err } = await run(['validators', 'propose', '--power', 'person 0=2'])
    assert.match(err, /validators sign/)
    assert.doesNotMatch(err, /validators ready/)
  })

  test('waits for a node that is still connecting or catching up, but not for one that has forked', async (t) => {
    const codes = ['no-validators', 'no-quorum', 'catching-up']
    t.mock.method(node, 'readiness', () => {
      const code = codes.shift()
      return code === undefined ? { isReady: true } : { isReady: false, code, reason: code }
    })
    const { code, err } = await run(['validators', 'propose', '--remove', 'person 0'])
    assert.deepEqual([code, codes], [0, []], err)
    codes.push('forked')
    assert.match((await run(['validators', 'propose', '--remove', 'person 0'])).err, /not ready: forked$/)
  })

  test('is signed after a yes alone', async () => {
    for (const [input, refusal] of [
      ['no\n', /not signed/],
      ['\n', /not signed/],
      ['', /confirmation required; pass --yes/],
    ] as const) {
      const { code, out, err } = await sign(request, 1, input)
      assert.notEqual(code, 0)
      assert.equal(out, '')
      assert.match(err, refusal)
    }
    for (const person of [1, 2, 3]) {
      const { code, out, err } = await sign(request, person, ' Yes\r\n')
      assert.equal(code, 0, err)
      approvals.push(saved(`approval${person}.json`, out))
    }
  })

  test('asks again where less may fail afterwards', async () => {
    const smaller = saved('smaller.json', (await run(['validators', 'propose', '--remove', '3'])).out)
    const once = await sign(smaller, 1, 'yes\nno\n')
    assert.equal(once.code, 1)
    assert.match(once.err, /Are you sure\? The tolerated faulty voting power drops from 1 to 0\./)
    assert.equal((await sign(smaller, 1, 'yes\nyes\n')).code, 0)
  })

  test('is refused by who has no part in it, and by who has not joined yet', async () => {
    const outsider = join(scratch, 'outsider')
    writeKeys(outsider, keysOf(9))
    const foreign = await run(['validators', 'sign', request, '--home', outsider], 'yes\n')
    assert.equal(foreign.code, 2)
    assert.match(foreign.err, /does not include this home's voting key/)
    assert.match((await sign(request, 4)).err, /incoming validators run "diseq validators ready"/)
  })

  test('is not submitted before enough have signed and every incoming validator is ready', async () => {
    const few = await run(['validators', 'submit', request, ...approvals.slice(1), '--home', homes[4] ?? ''])
    assert.equal(few.code, 1)
    assert.match(few.err, /only 2 of the required 3 voting power has signed; ask "person 0", "person 1"$/)
    const unready = await run(['validators', 'submit', request, ...approvals])
    assert.match(unready.err, /missing the output of .*: "person 4"$/)
  })

  test('gets the word of an incoming validator from its own node alone', async () => {
    peerId = aValidator(1).peerId
    const { code, err } = await run(['validators', 'ready', request, '--home', homes[4] ?? ''])
    peerId = aValidator(4).peerId
    assert.equal(code, 1)
    assert.match(err, /not the incoming validator's node \(.*\); pass its address with --node$/)
  })

  test('waits for the word of an incoming validator that still asks what its key signed before', async (t) => {
    const now = node.status()
    const signing = { ...now.signing, obstacle: 'it asks', obstacleCode: 'awaits-others' }
    t.mock.method(node, 'status', () => ({ ...now, signing }), { times: 3 })
    const { code, err } = await run(['validators', 'ready', request, '--home', homes[4] ?? ''])
    assert.equal(code, 0, err)
    assert.equal(node.status().signing.obstacle, undefined, 'it has waited')
  })

  test('takes effect with all files of the folder, also at a node that is one block behind, and only once', async (t) => {
    const word = await run(['validators', 'ready', request, '--home', homes[4] ?? ''])
    assert.equal(word.code, 0, word.err)
    const files = [request, record(4), saved('ready4.json', word.out), ...approvals]
    const now = node.status()
    const behind = t.mock.method(node, 'status', () => ({ ...now, finalHeight: now.finalHeight - 1 }), {
      times: 3,
    })
    const { code, out, err } = await run(['validators', 'submit', request, ...files])
    assert.equal(behind.mock.callCount(), 3, 'it waits for the block that the incoming validator names')
    assert.equal(code, 0, err)
    assert.equal(out, 'The change is in effect from height 5.')
    const again = await run(['validators', 'submit', request, ...files])
    assert.equal(again.code, 1)
    assert.match(again.err, /has already been applied, as change 1/)
    const list = await run(['validators', 'list', '--height', '5'])
    assert.match(list.out, /^0 {2}person 0 +has left$/m)
    assert.match(list.out, /^4 {2}person 4 +power 1/m)
  })
})

test('a request is signed at a node that gets the previous change only a moment later', async (t) => {
  const request = saved('second.json', (await run(['validators', 'propose', '--power', 'person 1=2'])).out)
  const now = node.status()
  t.mock.method(node, 'status', () => ({ ...now, finalHeight: 1 }), { times: 2 })
  const { code, err } = await sign(request, 1, 'yes\nyes\nyes\n')
  assert.equal(code, 0, err)
})

test("a request's lifetime is measured in the chain's time too", async (t) => {
  const propose = async () => (await run(['validators', 'propose', '--power', 'person 1=2'])).out
  const before = saved('before.json', await propose())
  const now = node.status()
  t.mock.method(node, 'status', () => ({ ...now, finalBlockTime: Date.now() + 30 * 86_400_000 }))
  for (const args of [
    ['submit', before],
    ['sign', before, '--yes', '--home', homes[1] ?? ''],
  ])
    assert.match((await run(['validators', ...args])).err, /has expired.*the latest block's time is/)
  const { code, err } = await sign(saved('after.json', await propose()), 1, 'yes\nyes\nyes\n')
  assert.equal(code, 0, err)
})

test('a request for another limit is explained, and needs a node whose pool has room for it', async () => {
  const { code, out, err } = await run(['validators', 'propose', '--set', ' maxblockbytes = 3000000'])
  assert.equal(code, 0, err)
  assert.match(err, /^maxBlockBytes +2097152 to 3000000$/m)
  const request = saved('limits.json', out)
  assert.equal((await sign(request, 1)).code, 0)
  const { pool } = node
  node.pool = (wanted) => ({ ...pool.call(node, wanted), maxBytes: 13_000_000 })
  const refused = await sign(request, 1)
  node.pool = pool
  assert.equal(refused.code, 1)
  assert.match(refused.err, /set poolMaxBytes to at least 14155776/)
})

test('a checkpoint claims only the heights of its set that the node can verify', async (t) => {
  const view = await node.validatorSet(node.tipHeight() + 1)
  t.mock.method(node, 'validatorSet', async () => ({ ...view, from: 2 }))
  assert.equal(JSON.parse((await run(['checkpoint'])).out).from, view.verifiedFrom)
})

test('bare proofs from then on need the changes, or a checkpoint', async () => {
  node.chain.add()
  const genesis = saved('genesis.json', node.genesisText())
  const proof = saved('proof.json', (await run(['proof', '--bare', '--headers', '--height', '5'])).out)
  const verify = async (...args: readonly string[]) => {
    const { code, out, err } = await run(['verify', '--genesis', genesis, ...args, proof])
    return { code, text: `${out}\n${err}` }
  }
  assert.match((await verify()).text, /other-validators: .*pass them with --sets/)
  const sets = saved('sets.json', (await run(['proof', '--sets'])).out)
  const whole = await verify('--sets', sets)
  assert.equal(whole.code, 0, whole.text)
  assert.match(whole.text, /^finalized by +person 1 \(1\), .*person 4 \(1\): 4 of 4 voting power/m)
  const checkpoint = saved('checkpoint.json', (await run(['checkpoint'])).out)
  assert.equal((await verify('--checkpoint', checkpoint)).code, 0)
  for (const trusted of [[], ['--checkpoint', checkpoint]]) {
    const { code, text } = await verify(...trusted, '--sets', checkpoint)
    assert.match(`${code} ${text}`, /^1 .*this is a checkpoint, which proves nothing; .*--checkpoint/s)
  }
  assert.match((await verify('--sets', sets, '--sets', sets)).text, /sets.json: other-validators/)
  const changes = await run(['verify', '--genesis', genesis, sets])
  assert.match(changes.out, /^from 5 +set 1: person 1 \(1\), .*; quorum 3$/m)
})

test('wrong calls say what to do', async () => {
  for (const [args, line] of [
    [['propose'], /one of --add, --remove, --power or --set is required/],
    [['propose', '--power', 'anna'], /Expected a validator and its voting power/],
    [['propose', '--set', 'maxBlockBytes'], /Expected a parameter and an integer/],
    [['propose', '--set', 'maxBlokBytes=3000000'], /unknown parameter \(did you mean maxBlockBytes\?\)/],
    [['propose', '--set', 'maxBlockBytes=2000000'], /maxBlockBytes, which can only increase/],
    [['propose', '--set', 'maxBlockBytes=4000000'], /maxBlockBytes: expected an integer from 128 to 3145728/],
    [['propose', '--set', 'maxBlockBytes=3000000', 'maxblockbytes=3000001'], /set more than once/],
    [['propose', '--set', 'maxBlockBytes=2097152'], /the request would change nothing/],
    [['propose', '--set', 'protocol=5'], /this release supports only up to protocol 4/],
    [['propose', '--set', 'eraBlocks=8191'], /allowed range is 8192 to 2147483647/],
    [['propose', '--add', record(4)], /already a validator/],
    [['propose', '--add', record(5)], /the record has voting power 3, .* "--add \S+person5.json=3"/],
    [['propose', '--add', `${record(4)}=0`], /a voting power from 1/],
    [['propose', '--add', join(scratch, 'none.json')], /no such file/],
    [['sign', record(4), '--home', homes[1] ?? ''], /a validator record; expected a change request/],
  ] as const) {
    const { code, err } = await run(['validators', ...args])
    assert.match(err, line)
    assert.notEqual(code, 0)
  }
})

test('a rotation needs a chosen power, unless the old keys have power 1', () => {
  const [old, next] = [aValidator(0), { ...aValidator(5), name: aValidator(0).name }]
  const path = saved('next.json', JSON.stringify(validatorRecordOf(keysOf(5), { name: next.name, power: 1 })))
  const rotate = (power: number, given: string) => () =>
    requireChosenPowers([readIncoming(given)], [{ ...old, power }], [{ ...old, power: 0 }, next])
  assert.throws(rotate(2, path), /the keys that it replaces have voting power 2, .*next.json=2"/)
  assert.doesNotThrow(rotate(2, `${path}=1`))
  assert.doesNotThrow(rotate(1, path))
})

test('eras need newer rules, and these need everybody, or a word about who may stop', async () => {
  const { code, out, err } = await run(['validators', 'propose', '--set', 'eraBlocks=8192'])
  assert.equal(code, 0, err)
  assert.match(err, /^eraBlocks +0 to 8192\nprotocol +1 to 2$/m)
  const request = saved('eras.json', out)
  const hasty = await sign(request, 1, 'yes\nno\n')
  assert.match(
    hasty.err,
    /Are you sure\? Eras cannot be disabled: messages will expire in less than 8192 blocks/,
  )
  const files = []
  for (const person of [1, 2, 3])
    files.push(saved(`eras${person}.json`, (await sign(request, person, 'yes\nyes\nyes\n')).out))
  const few = await run(['validators', 'submit', request, ...files])
  assert.equal(few.code, 1)
  assert.match(few.err, /requires protocol 2, but "person 4" have not signed, .* --without/)
  const taken = await run(['validators', 'submit', request, ...files, '--without', 'person 4'])
  assert.equal(taken.code, 0, taken.err)
})
