// test/soak/kubernetes.test.ts runs the command on a real cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { kubectlIn } from '../../../src/cli/commands/kubernetes/kubectl.ts'
import { restartPods } from '../../../src/cli/commands/kubernetes/restart.ts'
import { Failure } from '../../../src/cli/errors.ts'

const labels = { app: 'diseq' }

/** Four pods with a budget of one. An evicted pod is missing at one look, and not ready at the next. */
function aCluster({ down = -1, isFixed = true, hasBudget = true, drainsAt = -1 } = {}) {
  const pods = [0, 1, 2, 3].map((at) => ({
    name: `diseq-${at}`,
    uid: 0,
    readyIn: at === down ? Infinity : 0,
  }))
  const evicted: string[] = []
  const kubectl = async ([verb, kind = '']: readonly string[], input = '') => {
    if (kind === 'statefulset')
      return JSON.stringify({ spec: { replicas: 4, template: { metadata: { labels } } } })
    if (kind === 'poddisruptionbudgets')
      return JSON.stringify({
        items: [{ spec: { selector: { matchLabels: hasBudget ? labels : { app: 'other' } } } }],
      })
    if (verb === 'get') {
      for (const pod of pods) pod.readyIn = Math.max(0, pod.readyIn - 1)
      const items = pods
        .filter(({ readyIn }) => readyIn !== 2)
        .map(({ name, uid, readyIn }) => ({
          metadata: { name, namespace: 'default', uid: `${uid}` },
          status: { conditions: [{ type: 'Ready', status: readyIn === 0 ? 'True' : 'False' }] },
        }))
      return JSON.stringify({ items })
    }
    const pod = pods.find(({ name }) => name === JSON.parse(input).metadata.name) ?? assert.fail()
    if (evicted.length === drainsAt && pods[3].uid === 0) Object.assign(pods[3], { uid: 1, readyIn: 6 })
    if (pods.some((other) => other !== pod && other.readyIn > 0))
      throw new Failure('kubectl: (TooManyRequests)')
    evicted.push(pod.name)
    Object.assign(pod, { uid: pod.uid + 1, readyIn: isFixed ? 3 : Infinity })
    return ''
  }
  const options = { kubectl, statefulSet: 'diseq', note: () => undefined, pollMs: 0 }
  return { evicted, restart: () => restartPods({ ...options, timeoutMs: isFixed ? 60_000 : 20 }) }
}

test('a restart evicts each pod once, beginning with one that is not ready', async () => {
  const { evicted, restart } = aCluster({ down: 2 })
  await restart()
  assert.deepEqual(evicted, ['diseq-2', 'diseq-0', 'diseq-1', 'diseq-3'])
})

test('a restart waits while a drain has spent the budget, and skips the pod that the drain restarted', async () => {
  const { evicted, restart } = aCluster({ drainsAt: 1 })
  await restart()
  assert.deepEqual(evicted, ['diseq-0', 'diseq-1', 'diseq-2'])
})

test('a restart ends at a pod that does not come back', async () => {
  const { evicted, restart } = aCluster({ isFixed: false })
  await assert.rejects(restart(), /without stopping another pod: diseq-0/)
  assert.deepEqual(evicted, ['diseq-0'])
})

test('a restart needs a disruption budget, and kubectl', async () => {
  const { evicted, restart } = aCluster({ hasBudget: false })
  await assert.rejects(restart(), /no PodDisruptionBudget covers/)
  assert.deepEqual(evicted, [])
  await assert.rejects(kubectlIn(undefined, { PATH: import.meta.dirname })(['get']), /kubectl: not found/)
})
