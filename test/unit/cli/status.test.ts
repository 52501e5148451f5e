import assert from 'node:assert/strict'
import { test } from 'node:test'
import { headlinesOf, rowsOf } from '../../../src/cli/commands/status.ts'
import { reportUnready, unreadyHint } from '../../../src/cli/unready-notes.ts'
import { ClientError, type NodeStatus } from '../../../src/client/index.ts'

const status = {
  chainId: 'test',
  validator: 2,
  version: '1.2.3',
  isReady: true,
  finalHeight: 0,
  height: 1,
  view: 0,
  pool: { messageCount: 0, sizeBytes: 0 },
  peerCount: 3,
  firstHeight: 1,
  faultModel: 'byzantine',
  rules: 3,
  eraBlocks: 0,
  signing: { isSigning: true, code: 'signing', reason: 'signing' },
  health: { state: 'well', sentence: 'Idle.' },
  alarms: [],
  warnings: [],
} as NodeStatus

const rowOf = (label: string, changes: Partial<NodeStatus>) =>
  rowsOf({ ...status, ...changes }).flatMap(([name, value]) => (name === label ? [value] : []))

test('status says of a validator that is ready and signs nothing that it does not sign, and why', () => {
  const signing = {
    isSigning: false,
    code: 'record-missing',
    reason: 'not signing: its signing record is missing',
  }
  assert.deepEqual(rowOf('voting key', { signing }), [signing.reason])
  assert.deepEqual(rowOf('voting key', { signing, validator: null }), [], 'a node that follows has none')
})

test('status groups the validators by the release that they run', () => {
  const versions = { anna: '0.5.0', ben: null, cleo: '0.5.0', dan: undefined }
  const validators = Object.entries(versions).map(([name, version]) => ({ name, version, power: 1 }))
  const rows = rowsOf(status, { validators: [...validators, { name: 'former', power: 0 }] })
  assert.equal(new Map(rows).get('versions'), '0.5.0: anna, cleo; unknown: ben; not connected: dan')
})

test('status begins with how the network is, and with the remedy of each alarm', () => {
  const health = { state: 'weak', sentence: 'Idle. node3 has been offline for 40 s.' } as const
  const alarms = [{ name: 'DiseqClockOff', problem: 'the clock is wrong', remedy: 'synchronize it with NTP' }]
  assert.deepEqual(headlinesOf({ ...status, health, alarms }), [
    health.sentence,
    'DiseqClockOff: the clock is wrong\n  Action: synchronize it with NTP',
    '',
  ])
})

test('status shows each warning, and no time for a block that is not there', () => {
  const warnings = [
    { code: 'clock-ahead', reason: 'the clock' },
    { code: 'genesis-in-past', reason: 'the genesis' },
  ]
  assert.deepEqual(rowOf('warning', { warnings }), ['the clock', 'the genesis'])
  assert.deepEqual(rowOf('final height', {}), ['0 (no blocks yet)'])
})

test('a command that waits tells once why its node is not ready, and that it is again', async () => {
  const notReady = {
    ...status,
    isReady: false,
    reason: 'catching up: 9 blocks behind',
    reasonCode: 'catching-up',
  }
  const answers = [
    status,
    notReady,
    status,
    notReady,
    { ...notReady, reason: 'catching up: 8 blocks behind' },
    notReady,
  ]
  const notes: string[] = []
  await new Promise<void>((resolve) => {
    const statusOf = async (): Promise<NodeStatus> => {
      const answer = answers.shift()
      if (answer !== undefined) return answer
      if (notes.length > 1) resolve()
      return status
    }
    ended = reportUnready(['a'], { note: (line) => notes.push(line) }, { everyMs: 1, statusOf })
  })
  ended()
  assert.deepEqual(notes, ['a: not ready: catching up: 8 blocks behind', 'a: ready again'])
})

test('a node that does not answer is told as such', async () => {
  const note = await new Promise<string>((resolve) => {
    const statusOf = () => Promise.reject(new ClientError('unreachable', 'a does not answer', { node: 'a' }))
    ended = reportUnready(['a'], { note: resolve }, { everyMs: 1, statusOf })
  })
  ended()
  assert.equal(note, 'a: not responding')
})

let ended = (): void => undefined

test('a sentence about what a node lacks ends with why it is not ready', async () => {
  const notReady = { ...status, isReady: false, reason: 'catching up: 9 blocks behind' }
  assert.equal(
    await unreadyHint('a', async () => notReady),
    '; the node is not ready: catching up: 9 blocks behind',
  )
  assert.equal(await unreadyHint('a', async () => status), '')
  const gone = () => Promise.reject(new ClientError('unreachable', 'a does not answer', { node: 'a' }))
  assert.equal(await unreadyHint('a', gone), '')
})

test('status shows the oldest block, the growth, the days left, and how long an era lasts', () => {
  const firstBlockTime = new Date(2030, 0, 31, 12).getTime()
  assert.deepEqual(rowOf('first block', { firstBlockTime }), ['1 (2030-01-31 12:00:00.000)'])
  const diskRow = (growthBytesPerDay: number | null, daysLeft: number | null) =>
    String(rowOf('disk', { disk: { freeBytes: 90 * 2 ** 30, growthBytesPerDay, daysLeft } }))
  assert.equal(
    diskRow(2 ** 31, 45),
    '90.0 GiB free; usage grows by 2.0 GiB per day; full in about 45 days at this rate',
  )
  assert.match(diskRow(-5, null), /not growing/)
  assert.match(diskRow(null, null), /after ten minutes/)
  const chain = { faultModel: 'byzantine', eraBlocks: 100_000, history: '30d' } as const
  assert.match(
    String(rowOf('rules', { ...chain, blocksPerDay: 1_728_000 })),
    /blocks \(about 83 minutes at the current rate\)$/,
  )
  assert.match(String(rowOf('rules', chain)), /100000 blocks$/)
  assert.match(
    String(rowOf('history', chain)),
    /^keeps at least 30d, in whole eras; the period starts when it is first set/,
  )
  assert.match(String(rowOf('history', { history: '30d' })), /every block.*needs a chain with eras/)
  for (const label of ['first block', 'history', 'block rate', 'disk']) assert.deepEqual(rowOf(label, {}), [])
})
