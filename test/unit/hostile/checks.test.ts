// Each check of the hostile and soak runs passes sound nodes, and catches an error that is planted in their replies or files.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { type TestContext, test } from 'node:test'
import { encodeVoteBody } from '../../../src/core/codec/index.ts'
import { homePaths } from '../../../src/state/home/home.ts'
import { peerIdOfHome, randomKeys, writeKeys } from '../../../src/state/home/keys.ts'
import type { BlockId } from '../../../src/core/types/index.ts'
import { awaitProgress, checkRound, checkSequence, checkSomethingHappened } from '../../hostile/checks.ts'
import { plainDeployment } from '../../hostile/deployment.ts'
import { checkDeployment } from '../../hostile/deployment-checks.ts'
import { Finals } from '../../hostile/finals.ts'
import { Load } from '../../hostile/load.ts'
import type { Testbed, TestbedNode } from '../../hostile/testbed.ts'
import { Watch } from '../../hostile/watch.ts'
import { assertOneSequence } from '../../support/chains.ts'
import { Load as ConsortiumLoad } from '../../support/consortium/load.ts'
import { startLoad } from '../../support/load.ts'
import { NodeHttp } from '../../support/node-http.ts'
import { Random } from '../../support/random.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

/** A node with the blocks 1 and 2, which hold the messages a, b and c. Tests change its fields. */
class FakeNode {
  readonly name = 'node'
  readonly home: string
  isRunning = true
  ending: number | undefined
  blocks = [aBlock(1, 'a', 'b'), aBlock(2, 'c')]
  /** Its message index. */
  positions = { a: { height: 1, index: 0 }, b: { height: 1, index: 1 }, c: { height: 2, index: 0 } }
  root = 'root'
  evidence: object[] = []
  peers: { peerId: string }[] = []
  isReady = true
  finalHeight = () => 2

  constructor(t: TestContext) {
    this.home = tempDir(t)
  }

  async json(path: string): Promise<object> {
    const { pathname, searchParams } = new URL(path, 'http://node')
    const id = /^\/v1\/messages\/(.*)/.exec(pathname)?.[1]
    if (id !== undefined) return { state: 'final', ...this.positions[id] }
    const blocks = this.blocks.slice(Number(searchParams.get('from')) - 1)
    return { blocks, next: null, evidence: this.evidence, peers: this.peers, finalHeight: this.finalHeight() }
  }

  async get(): Promise<object> {
    return { status: this.isReady ? 200 : 503, text: this.root }
  }

  tail(): string {
    return ''
  }
}

function aBlock(height: number, ...ids: string[]) {
  return { height, id: `${height}:${ids}`, messages: ids.map((id) => ({ id })) }
}

function aRun(t: TestContext) {
  const [first, second] = [new FakeNode(t), new FakeNode(t)]
  const testbed = { nodes: [first, second] } as unknown as Testbed
  const watch = new Watch(testbed.nodes)
  defer(t, () => watch.stop())
  const sent = {
    promised: new Set(['a', 'c']),
    claims: [{ id: 'b', height: 1, index: 1, node: 0 }],
    problems: [] as string[],
    describe: (id: string) => id,
  }
  return { first, second, testbed, watch, sent, load: sent as unknown as Load }
}

type Run = ReturnType<typeof aRun>
type Planted = Record<string, readonly [plant: (run: Run) => unknown, report: RegExp]>

/** Writes a signing record with one vote for each of these blocks, all in the same view. */
function signFor({ home }: FakeNode, ...digits: string[]): void {
  const lines = digits.map((digit) => {
    const body = encodeVoteBody({
      kind: 'finalize',
      height: 1,
      view: 0,
      blockId: digit.repeat(64) as BlockId,
    })
    return JSON.stringify({ kind: 'finalize', bytes: Buffer.from(body).toString('base64') })
  })
  const path = homePaths(home).signingRecord
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, ['head', ...lines, ''].join('\n'))
}

function testPlanted(name: string, check: (run: Run) => Promise<unknown>, errors: Planted): void {
  for (const [error, [plant, report]] of Object.entries(errors))
    test(`${name} catches ${error}`, async (t) => {
      const run = aRun(t)
      await check(run)
      plant(run)
      await assert.rejects(check(run), report)
    })
}

testPlanted(
  'the check of a round',
  async ({ testbed, load, watch, first }) => {
    signFor(first, 'a')
    const finals = new Finals(testbed.nodes)
    await finals.update()
    await checkRound({ testbed, load, finals, watch })
  },
  {
    'a fork': [({ second }) => second.blocks.splice(1, 1, aBlock(2, 'd')), /two final blocks of height 2/],
    'a doubled message': [({ first }) => first.blocks.push(aBlock(3, 'a')), /a is final twice/],
    'a double-signing in a record': [({ second }) => signFor(second, 'a', 'b'), /signed twice/],
    'a signature on the wire that no record has': [
      ({ watch }) => watch.ledger.add({ kind: 'nullify', height: 1, validator: 0, content: '' }, 'wire'),
      /signed twice/,
    ],
    'a certificate that contradicts a vote': [
      ({ watch: { ledger } }) => {
        ledger.addVote({ kind: 'notarize', height: 2, view: 0, blockId: 'a', validator: 1 } as never, 'wire')
        const certificate = { kind: 'notarization', height: 2, view: 0, blockId: 'b' }
        ledger.addCertificate({ ...certificate, signatures: [{ validator: 1 }] } as never, 'wire')
      },
      /signed twice/,
    ],
    "blocks that do not match the API's description": [
      ({ second }) => {
        const json = second.json.bind(second)
        second.json = async (path) =>
          path.startsWith('/v1/blocks') ? assert.fail('no such field') : json(path)
      },
      /no such field/,
    ],
    'a node that exits': [({ second }) => Object.assign(second, { ending: 1 }), /ended by itself/],
    evidence: [({ second }) => second.evidence.push({}), /holds evidence/],
    'a wrong reply to a client': [({ sent }) => sent.problems.push('other ids'), /other ids/],
  },
)

testPlanted('the check of the sequence', ({ testbed, load }) => checkSequence(testbed, load), {
  'a lost message': [({ sent }) => sent.promised.add('d'), /promised are not final/],
  'a doubled message': [
    ({ first, second }) => [first, second].map(({ blocks }) => blocks.push(aBlock(3, 'a'))),
    /in the sequence twice/,
  ],
  'a missing block': [({ second }) => second.blocks.pop(), /2:c/],
  'another order in a block': [({ second }) => second.blocks[0]?.messages.reverse(), /deep-equal/],
  'another state root': [({ second }) => Object.assign(second, { root: 'other' }), /state roots differ/],
  'the same error in place of every state root': [
    ({ first, second }) => [first, second].map((node) => Object.assign(node, { isReady: false })),
    /has no state root/,
  ],
  'an empty chain': [
    ({ first, second }) => [first, second].map(({ blocks }) => blocks.splice(0)),
    /no block is final/,
  ],
  'a wrong position in a reply': [
    ({ sent }) => sent.claims.push({ id: 'c', height: 1, index: 0, node: 1 }),
    /node1 said that c is message 0 of block 1/,
  ],
  'a wrong position in an index': [({ second }) => Object.assign(second.positions.a, { index: 1 }), /'b'/],
})

test('the check of a soak test catches a lost message, and a load of which nothing was accepted', async (t) => {
  const { nodes } = aRun(t).testbed
  await assertOneSequence(nodes, ['a'])
  await assert.rejects(assertOneSequence(nodes, ['a', 'd']), /are not in the sequence/)
  await assert.rejects(assertOneSequence(nodes, []), /no message was accepted/)
})

test("the check of a consortium's load catches a doubled message, and one of a former member", async (t) => {
  const { first } = aRun(t)
  const server = Object.assign(first, { send: async () => ({ status: 202, body: '{"ids":["c"]}' }) }) as never
  const [member, former] = [new ConsortiumLoad(), new ConsortiumLoad()]
  await Promise.all([member.send(server), former.trespass(server)])
  assert.equal(await member.assertFinalOnce(server), 2)
  await assert.rejects(former.assertFinalOnce(server), /c of a former member is final/)
  first.blocks.push(aBlock(3, 'c'))
  await assert.rejects(member.assertFinalOnce(server), /c is final twice/)
})

test('the wait for recovery catches a halted chain, and a node that is not ready', async (t) => {
  const { testbed, first, second } = aRun(t)
  await assert.rejects(awaitProgress(testbed, 0), /beyond block 2/)
  let height = 2
  for (const node of [first, second]) node.finalHeight = () => height++
  await awaitProgress(testbed)
  second.isReady = false
  await assert.rejects(awaitProgress(testbed, 0), /all nodes are ready/)
})

test('the check of the deployment catches a peer besides the sentry, a key on the node, and unused names', async (t) => {
  const { testbed, first, second } = aRun(t)
  writeKeys(second.home, randomKeys())
  first.peers.push({ peerId: peerIdOfHome(second.home) })
  const guarded = { ...plainDeployment, sites: [{ validators: [0], sentries: [1] }], remoteSigner: 0 }
  await checkDeployment(guarded, testbed)
  await assert.rejects(checkDeployment({ ...guarded, remoteSigner: 1 }, testbed), /has its signer's key/)
  await assert.rejects(checkDeployment({ ...guarded, isByName: true }, testbed), /no name was looked up/)
  first.peers.push({ peerId: 'another' })
  await assert.rejects(checkDeployment(guarded, testbed), /peers besides its sentries/)
})

test('the check of the deployment catches a closed node that serves an anonymous client', async (t) => {
  const { testbed } = aRun(t)
  const status = { now: 401 }
  const reply = async () => ({ status: status.now })
  for (const method of ['get', 'post'] as const) t.mock.method(NodeHttp.prototype, method, reply)
  const closed = { ...plainDeployment, isClosed: true }
  await checkDeployment(closed, testbed)
  status.now = 200
  await assert.rejects(checkDeployment(closed, testbed), /serves an anonymous client/)
})

test('the load catches an acknowledgement with other ids, and a final reply for a pending message', async (t) => {
  const post = async (path: string) =>
    path.endsWith('wait=final')
      ? { status: 200, text: '{"messages":[{"state":"pending"}]}' }
      : { status: 202, text: '{"ids":["other"]}' }
  const nodes = [{ isRunning: true, post } as unknown as TestbedNode]
  const load = new Load({ nodes, random: new Random(1), requestsPerSecond: 1_000 })
  defer(t, () => load.stop())
  load.start()
  for (const report of [/gave other ids/, /answered 200 for a message that is pending/])
    await waitFor(`the load reports ${report}`, () => report.test(load.problems.join()))
})

test('the load catches a reply that is not JSON, and a final reply without its message', async (t) => {
  const post = async (path: string) =>
    path.endsWith('wait=final') ? { status: 200, text: '{"messages":[]}' } : { status: 202, text: 'ids' }
  const nodes = [{ isRunning: true, post } as unknown as TestbedNode]
  const load = new Load({ nodes, random: new Random(1), requestsPerSecond: 1_000 })
  defer(t, () => load.stop())
  load.start()
  for (const report of [/not valid JSON/, /0 states for one message/])
    await waitFor(`the load reports ${report}`, () => report.test(load.problems.join()))
})

test('a lost disk excuses only the messages that no other node has acknowledged and that are not final', async (t) => {
  const node = { isRunning: true, post: async () => ({ status: 202, text: '{"ids":[]}' }) } as never
  const load = new Load({ nodes: [node, node], random: new Random(1), requestsPerSecond: 1_000 })
  defer(t, () => load.stop())
  const heldBy = (nodes: string) =>
    [...load.promised].filter((id) => load.describe(id).includes(`by ${nodes} at`))
  load.start()
  await waitFor('there are messages of each kind', () =>
    ['0', '1', '0 1'].every((nodes) => heldBy(nodes).length > 1),
  )
  await load.stop()
  const [before, [final, ...lost]] = [load.promised, heldBy('0')]
  load.waiveMessagesOf(0, (id) => id === final)
  assert.deepEqual([...before.difference(load.promised)], lost)
})

test('a run in which something did not happen does not pass', () => {
  const sound = {
    rounds: [{ faults: [{ kind: 'partition' }] }],
    counts: { partition: 1 },
    leftOut: {},
    droppedPackets: 1,
    blocks: 2,
    finals: { height: 2 },
    load: { promisedCount: 20, claims: [{}] },
    watch: { ledger: { size: 8 } },
  }
  const check = (changes: object) => checkSomethingHappened({ ...sound, ...changes } as never)
  check({})
  const lacks = [
    [{ counts: {} }, /faults of the kind partition/],
    [{ rounds: [], counts: {} }, /no fault was injected/],
    [{ leftOut: { partition: 'needs root' }, counts: {} }, /no fault was injected/],
    [{ finals: { height: 1 } }, /read 1 of 2 blocks/],
    [{ droppedPackets: 0 }, /not a packet was dropped/],
    [{ blocks: 1 }, /1 blocks in 1 rounds/],
    [{ load: { ...sound.load, promisedCount: 19 } }, /19 messages/],
    [{ load: { ...sound.load, claims: [] } }, /nobody waited/],
    [{ watch: { ledger: { size: 7 } } }, /7 signatures/],
  ] as const
  for (const [changes, report] of lacks) assert.throws(() => check(changes), report)
})

test("a load ignores a killed node, but not a reply that does not match the API's description", async (t) => {
  const stopAfter = async (error: Error) => {
    const post = t.mock.fn(() => Promise.reject(error))
    const load = startLoad(() => [{ post } as never], { perSecond: 1_000 })
    await waitFor('it has sent', () => post.mock.callCount() > 0)
    await load.stop()
  }
  await stopAfter(new TypeError('fetch failed'))
  await assert.rejects(stopAfter(new assert.AssertionError({ message: 'no such field' })), /no such field/)
})
