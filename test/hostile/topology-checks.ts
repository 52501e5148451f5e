// The conditions that the tests of topologies wait for.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeStatus } from '../../src/client/index.ts'
import type { NodeProcess } from '../support/node-process.ts'
import { waitFor } from '../support/wait.ts'

/** Longer than a heartbeat is valid, and than a peer may be silent. */
const idleMs = 12_000
/** Well below the minute that a validator waits when it hears of no quorum. */
const recoveryMs = 45_000

export function statusOf(node: NodeProcess): Promise<NodeStatus> {
  return node.json<NodeStatus>('/v1/status')
}

/** What is wrong with a node; empty if nothing is. The disk belongs to the machine, not to the topology. */
async function problemsOf(node: NodeProcess): Promise<string[]> {
  const { isReady, reason, health, alarms = [] } = await statusOf(node)
  return [
    ...(isReady ? [] : [`${node.name}: ${reason}`]),
    ...(health?.sentence.includes('All validators online') ? [] : [`${node.name}: ${health?.sentence}`]),
    ...alarms
      .filter(({ name }) => name !== 'DiseqDiskNearlyFull')
      .map(({ problem }) => `${node.name}: ${problem}`),
  ]
}

export async function allWell(nodes: readonly NodeProcess[], timeoutMs = recoveryMs): Promise<void> {
  const isWell = async () => {
    const problems = (await Promise.all(nodes.map(problemsOf))).flat()
    if (problems.length > 0) throw new Error(problems.join('; '))
    return true
  }
  await waitFor('every node is ready and has no alarm', isWell, { timeoutMs })
}

/** Starts the nodes, and checks that they become healthy and stay so while the chain is idle. */
export async function started(nodes: readonly NodeProcess[]): Promise<readonly NodeProcess[]> {
  await Promise.all(nodes.map((node) => node.start()))
  await allWell(nodes)
  for (const until = performance.now() + idleMs; performance.now() < until; await sleep(1_000))
    assert.deepEqual((await Promise.all(nodes.map(problemsOf))).flat(), [])
  return nodes
}

export async function raises(node: NodeProcess, alarm: string, timeoutMs: number): Promise<void> {
  const isRaised = async () => {
    const { isReady, alarms = [] } = await statusOf(node)
    return !isReady && alarms.some(({ name }) => name === alarm)
  }
  await waitFor(`${node.name} raises ${alarm}`, isRaised, { timeoutMs })
}

export async function finalEverywhere(
  id: string,
  nodes: readonly NodeProcess[],
  timeoutMs = recoveryMs,
): Promise<void> {
  for (const node of nodes) {
    const isFinal = async () => (await node.json<{ state: string }>(`/v1/messages/${id}`)).state === 'final'
    await waitFor(`the message is final at ${node.name}`, isFinal, { timeoutMs })
  }
}
