// test/soak/kubernetes.test.ts runs the command on a real cluster.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { kubectlIn } from '../../../src/cli/commands/kubernetes/kubectl.ts'
import { restartPods } from '../../../src/cli/commands/kubernetes/restart.ts'
import { Failure } from '../../../src/cli/errors.ts'
import { tempDir } from '../../support/scope.ts'

const labels = { app: 'diseq' }

/** Four pods with a budget of one, whose template has a new label. An evicted pod is missing at one look, and not ready
 *  at the next. A drain takes the pod `drained` just after the first look that follows `drainsAt` evictions. */
function aCluster({
  down = -1,
  isFixed = true,
  budget = { matchLabels: labels } as object,
  isEnforced = true,
  drainsAt = -1,
  drained = 3,
  first = 0,
} = {}) {
  const pods = [0, 1, 2, 3].map((at) => ({
    name: `diseq-${first + at}`,
    uid: 0,
    readyIn: at === down ? Infinity : 0,
  }))
  const labelsOf = (uid: number) => ({ ...labels, version: uid === 0 ? 'old' : 'new' })
  const evicted: string[] = []
  const kubectl = async ([verb, kind = '', selector]: readonly string[], input = '') => {
    if (kind === 'statefulset') {
      const template = { metadata: { labels: labelsOf(1) } }
      return JSON.stringify({
        spec: { replicas: 4, ordinals: { start: first }, selector: { matchLabels: labels }, template },
      })
    }
    if (kind === 'poddisruptionbudgets')
      return JSON.stringify({ items: [{ spec: {} }, { spec: { selector: budget } }] })
    if (verb === 'get') {
      assert.equal(selector, '--selector=app=diseq')
      for (const pod of pods) pod.readyIn = Math.max(0, pod.readyIn - 1)
      const items = pods
        .filter(({ readyIn }) => readyIn !== 2)
        .map(({ name, uid, readyIn }) => ({
          metadata: { name, namespace: 'default', uid: `${uid}`, labels: labelsOf(uid) },
          status: { conditions: [{ type: 'Ready', status: readyIn === 0 ? 'True' : 'False' }] },
        }))
      if (evicted.length === drainsAt) {
        Object.assign(pods[drained], { uid: pods[drained].uid + 1, readyIn: 9 })
        drainsAt = -1
      }
      return JSON.stringify({ items })
    }
    const pod = pods.find(({ name }) => name === JSON.parse(input).metadata.name) ?? assert.fail()
    if (pods.some((other) => other !== pod && other.readyIn > 0)) {
      assert.ok(isEnforced, 'a second pod was stopped')
      throw new Failure('kubectl: Error from server (TooManyRequests)')
    }
    evicted.push(pod.name)
    Object.assign(pod, { uid: pod.uid + 1, readyIn: isFixed ? 3 : Infinity })
    return ''
  }
  const options = { kubectl, statefulSet: 'diseq', note: () => undefined, pollMs: 0 }
  return { pods, evicted, restart: () => restartPods({ ...options, timeoutMs: isFixed ? 60_000 : 20 }) }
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

test('a restart stops no second pod, even if the budget misses the pods of the old template', async () => {
  const { evicted, restart } = aCluster({
    budget: { matchLabels: { version: 'new' } },
    isEnforced: false,
    drainsAt: 1,
  })
  await restart()
  assert.deepEqual(evicted, ['diseq-0', 'diseq-1', 'diseq-2'])
})

test('a restart succeeds only once all pods are ready, whatever their first ordinal', async () => {
  const { pods, evicted, restart } = aCluster({ first: 5, drainsAt: 4, drained: 0 })
  assert.deepEqual([await restart(), evicted.length], [pods.map(({ name }) => name), 4])
  assert.ok(pods.every(({ readyIn }) => readyIn === 0))
})

test('a restart needs a disruption budget that selects its pods', async () => {
  const where = (key: string, operator: string, ...values: string[]) => ({
    matchExpressions: [{ key, operator, values }],
  })
  for (const budget of [
    { matchLabels: { app: 'other' } },
    where('app', 'In', 'other'),
    where('app', 'NotIn', 'diseq'),
    where('tier', 'Exists'),
    where('app', 'DoesNotExist'),
  ]) {
    const { evicted, restart } = aCluster({ budget })
    await assert.rejects(restart(), /no PodDisruptionBudget covers/)
    assert.deepEqual(evicted, [])
  }
  for (const budget of [
    {},
    { matchLabels: { version: 'old' } },
    where('app', 'In', 'other', 'diseq'),
    where('tier', 'NotIn', 'web'),
    where('app', 'Exists'),
    where('tier', 'DoesNotExist'),
  ])
    assert.equal((await aCluster({ budget }).restart()).length, 4)
})

test('kubectl gets no flag that disables its in-cluster settings, and its errors keep their cause', async (t) => {
  const env = { PATH: tempDir(t) }
  await assert.rejects(kubectlIn(undefined, env)(['get']), /kubectl: not found/)
  const install = (script: string) =>
    writeFileSync(join(env.PATH, 'kubectl'), `#!/bin/sh\n${script}`, { mode: 0o755 })
  install('echo "$@"')
  assert.equal(await kubectlIn('chain', env)(['get', 'pods']), 'get pods --namespace=chain\n')
  const attempt = 'The login has expired\nE0301 12:00:00.000000 7 memcache.go:265] no API groups\n'
  install(`echo '${attempt}${attempt}\nUnable to connect to the server' >&2; exit 1`)
  await assert.rejects(kubectlIn(undefined, env)(['get']), {
    message: 'kubectl: The login has expired; Unable to connect to the server',
  })
  install('exec /bin/sleep 60')
  await assert.rejects(kubectlIn(undefined, env, 50)(['get']), /kubectl: no answer within 0.05 s/)
})
