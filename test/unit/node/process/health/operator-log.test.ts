import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type NodeSnapshot, OperatorLog } from '../../../../../src/node/process/health/operator-log.ts'

const notReady = { isReady: false, reason: 'no peers' } as const

function anObservedNode() {
  const lines: string[] = []
  const line = (level: string) => (fields: object, text: string) =>
    void lines.push(`${level} ${text} ${JSON.stringify(fields)}`)
  let nowMs = 1_000
  let next: (() => void) | undefined
  const node = {
    readiness: notReady as NodeSnapshot['readiness'],
    health: { state: 'well', sentence: 'All validators online.' } as NodeSnapshot['health'],
    warnings: [] as NodeSnapshot['warnings'],
    alarms: [] as NodeSnapshot['alarms'],
    absent: [] as number[],
    connected: [] as number[],
    finalHeight: 0,
    view: 0,
    isUnderWay: false,
    unheard: [] as number[],
  }
  const operatorLog = new OperatorLog({
    log: { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') },
    clock: {
      elapsedMs: () => nowMs,
      schedule: (_, action) => {
        next = action
        return () => {
          next = undefined
        }
      },
    },
    snapshot: () => node,
    nameOf: (index) => ['a', 'b', '', 'd'][index] ?? '',
  })
  const pass = (seconds: number) => {
    for (let at = 0; at < seconds; at++) {
      nowMs += 1_000
      next?.()
    }
  }
  operatorLog.start()
  return { operatorLog, node, lines, pass, isWaiting: () => next !== undefined }
}

test('logs validators that connect and disconnect, once each', () => {
  const { node, lines, pass } = anObservedNode()
  node.connected = [1, 2]
  pass(2)
  node.connected = [2]
  pass(2)
  const told = lines.filter((line) => line.includes('validator'))
  assert.deepEqual(told, [
    'info connected to a validator {"validator":"1 b"}',
    'info connected to a validator {"validator":"2"}',
    'info disconnected from a validator {"validator":"1 b"}',
  ])
})

test('logs at once that the node is ready, and that it is not only when that persists', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  pass(1)
  node.readiness = notReady
  pass(9)
  node.readiness = { isReady: true }
  pass(3)
  assert.deepEqual(lines, ['info ready {"height":0}'])
  node.readiness = notReady
  pass(10)
  assert.deepEqual(lines.slice(1), ['warn not ready: no peers {"height":0}'])
})

test('says in the words of the status how the network is, when that lasts', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  const { health } = node
  node.health = { state: 'weak', sentence: 'd has been offline for 9 s.' }
  pass(9)
  node.health = health
  pass(1)
  assert.equal(lines.length, 1, 'an absence of nine seconds')
  node.health = { state: 'weak', sentence: 'd has been offline for 10 s.' }
  pass(30)
  node.health = health
  pass(30)
  assert.deepEqual(lines.slice(1), [
    'warn d has been offline for 10 s. {"height":0}',
    'info All validators online. {"height":0}',
  ])
})

test('does not report that all is well while an alarm is raised', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  node.alarms = [{ name: 'DiseqClockOff', problem: 'the clock is wrong', remedy: 'set it' }]
  const { health } = node
  node.health = { state: 'weak', sentence: 'd has been offline for 10 s.' }
  pass(30)
  node.health = health
  pass(30)
  assert.equal(lines.at(-1), 'info The chain is running, but this node has raised an alarm. {"height":0}')
})

test('says why a node never became ready', () => {
  const { lines, pass } = anObservedNode()
  pass(30)
  assert.deepEqual(lines, ['warn not ready: no peers {"height":0}'])
})

test('warns of a height without progress, ever more rarely, and says when blocks become final again', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  pass(1)
  Object.assign(node, { isUnderWay: true, view: 3, unheard: [0, 3] })
  pass(14)
  assert.equal(lines.length, 1)
  pass(46)
  const about = '"height":1,"view":3'
  const missing = '"unheard":["0 a","3 d"]'
  assert.deepEqual(lines.slice(1), [
    `warn consensus is stalled at the current height {${about},"seconds":15,${missing}}`,
    `warn consensus is stalled at the current height {${about},"seconds":60,${missing}}`,
  ])
  node.finalHeight = 1
  pass(1)
  assert.equal(lines.at(-1), 'info finalization resumed {"height":1}')
})

test('an idle chain is nothing to warn of', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  pass(300)
  assert.deepEqual(lines, ['info ready {"height":0}'])
})

test('sums up once a minute what became final, and at the end', () => {
  const { operatorLog, node, lines, pass, isWaiting } = anObservedNode()
  node.readiness = { isReady: true }
  pass(1)
  operatorLog.onFinal({ messageCount: 3, failedViews: 0 })
  operatorLog.onFinal({ messageCount: 4, failedViews: 2 })
  node.finalHeight = 2
  pass(120)
  assert.deepEqual(lines.slice(1), [
    'info finalized blocks {"height":2,"blocks":2,"messages":7,"failedViews":2}',
  ])
  operatorLog.onFinal({ messageCount: 1, failedViews: 0 })
  node.finalHeight = 3
  operatorLog.stop()
  assert.equal(lines.at(-1), 'info finalized blocks {"height":3,"blocks":1,"messages":1,"failedViews":0}')
  assert.equal(isWaiting(), false)
})

test('logs each warning when it starts and when it ends', () => {
  const { node, lines, pass } = anObservedNode()
  node.warnings = [{ code: 'clock-ahead', reason: 'the clock is 20 seconds ahead' }]
  pass(2)
  node.warnings = [{ code: 'clock-ahead', reason: 'the clock is 21 seconds ahead' }]
  pass(2)
  node.warnings = []
  pass(2)
  assert.deepEqual(lines, [
    'warn the clock is 20 seconds ahead {"code":"clock-ahead"}',
    'info warning cleared {"code":"clock-ahead"}',
  ])
})

test('logs once when a validator joins, leaves or may be shut down', () => {
  const { node, lines, pass } = anObservedNode()
  const tell = (reason: string | undefined) => {
    Object.assign(node, { membership: reason === undefined ? undefined : { reason } })
    pass(2)
  }
  for (const reason of ['becomes a validator at height 9', undefined, 'can be shut down']) tell(reason)
  assert.deepEqual(
    lines.filter((line) => line.includes('this node')).map((line) => line.replace(/ {.*/, '')),
    ['info this node becomes a validator at height 9', 'info this node can be shut down'],
  )
})

test('says the sentence again when others are away than before', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  for (const absent of [1, 3]) {
    Object.assign(node, { absent: [absent], health: { state: 'weak', sentence: `${absent} is away.` } })
    pass(30)
  }
  assert.deepEqual(lines.slice(1), ['warn 1 is away. {"height":0}', 'warn 3 is away. {"height":0}'])
})

test('logs a persistent alarm with its remedy, once, and its end', () => {
  const { node, lines, pass } = anObservedNode()
  node.readiness = { isReady: true }
  for (const seconds of [9, 60]) {
    node.alarms = [{ name: 'Full', problem: 'no room', remedy: 'make room' }]
    pass(seconds)
    node.alarms = []
    pass(2)
  }
  assert.deepEqual(lines.slice(1), [
    'warn Full: no room. Action: make room {"alarm":"Full"}',
    'info Full resolved {"alarm":"Full"}',
  ])
})
