import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AttestingWorld } from '../../support/ethereum/attesting-world.ts'
import { diseq, Operators } from '../../support/operators.ts'

test('wrong calls of attest are refused with a sentence, before a node is asked', async () => {
  const address = `0x${'Ab'.repeat(20)}`
  const list = '00'.repeat(16)
  for (const [args, sentence] of [
    [[], /exactly one of/],
    [['--contract', '--record', '1'], /exactly one of/],
    [['abc'], /64 hex digits/],
    [['--contract'], /requires --genesis/],
    [['--attesters'], /requires --genesis/],
    [['--record', '1', '--recorded'], /requires a message id/],
    [['--check', '0x12'], /hex-encoded list/],
    [['--after', '1', '--node', 'http://a', '--node', 'http://b'], /several nodes requires --genesis/],
    [['--after', 'soon'], /hex-encoded list/],
    [['--record', '1', '--list', '0x12'], /hex-encoded list/],
    [['--contract', '--list', list], /calls with signatures/],
    [['ab'.repeat(32), '--recorded', '--list', list], /calls with signatures/],
    [['--namespace', 'a', '--inbox', address, '--list', list], /calls with signatures/],
    [['--inbox', address], /requires --namespace/],
    [['--namespace', 'a', '--inbox', address.slice(0, -1)], /40 hex digits/],
    [['--namespace', 'ä'.repeat(33)], /1 to 64 bytes/],
    [['--namespace', 'a', '--blocks', '0'], /--blocks/],
  ] as const) {
    const { code, err } = await diseq(['attest', ...args])
    assert.equal(code, 2, err)
    assert.match(err, sentence)
  }
  const { out } = await diseq(['attest', '--namespace', 'ä'.repeat(32), '--inbox', address, '--json'])
  assert.match(JSON.parse(out).data, /0{24}(ab){20}.*(c3a4){32}$/)
})

test("an inbox's deployment warns of a start that may be pruned", async () => {
  const notesOf = async (...args: string[]) =>
    (await diseq(['attest', '--inbox', 'ab'.repeat(20), '--namespace', ...args])).err
  assert.match(await notesOf('a'), /starts at block 1/)
  assert.equal(await notesOf('a', '--height', '5'), '')
})

test('--after calls no contract up to date whose validators have changed', async (t) => {
  const world = await AttestingWorld.create([1, 1, 1, 1])
  await world.start([0, 1, 2, 3])
  await world.pass()
  const replies: unknown[] = []
  const firstOf = (body: unknown) => replies.push(body) && replies[0]
  const replayLists = (path: string, body: unknown) => (path === '/v1/attesters' ? firstOf(body) : body)
  t.mock.method(globalThis, 'fetch', world.clientOf(t, () => 0, replayLists).fetch)
  const genesis = new Operators(t).file('genesis.json', world.chain.genesisText)
  const after = async (...flags: string[]) => {
    const { code, err } = await diseq(['attest', '--after', '1', ...flags, '--node', 'http://node'])
    return `${code} ${err}`
  }
  const modes = [['--genesis', genesis], []]
  for (const flags of modes) assert.match(await after(...flags), /^0 The contract is up to date/)
  await world.change([2, 1, 1, 0])
  for (const flags of modes) assert.match(await after(...flags), /^1 .*the validators changed at block 4/)
})
