// Restarts a StatefulSet's pods by evicting them. Unlike a rolling update or a deletion, an eviction is refused while the
// disruption budget is spent, so it cannot stop a second validator, even beside a drain.
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '../../errors.ts'
import type { Kubectl } from './kubectl.ts'

interface RestartOptions {
  readonly kubectl: Kubectl
  readonly statefulSet: string
  /** For each pod. */
  readonly timeoutMs: number
  readonly note: (line: string) => void
  readonly pollMs?: number
}

/** The fields of Kubernetes' objects that are read here. */
interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly deletionTimestamp?: string
}
type Labels = Readonly<Record<string, string>>
interface PodObject {
  readonly metadata: Metadata
  readonly status?: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] }
}
interface Selecting {
  readonly spec: { readonly selector?: { readonly matchLabels?: Labels } }
}
interface SetObject {
  readonly spec: {
    readonly replicas: number
    readonly template: { readonly metadata: { readonly labels: Labels } }
  }
}

/** @returns the pods' names, in the order of their restarts. @throws Failure, leaving the remaining pods running. */
export async function restartPods(options: RestartOptions): Promise<string[]> {
  const { kubectl, statefulSet, note } = options
  const { spec } = await get<SetObject>(kubectl, 'statefulset', statefulSet)
  const { labels } = spec.template.metadata
  await requireBudget(kubectl, labels)
  const selector = Object.entries(labels).map(([key, value]) => `${key}=${value}`)
  const names = Array.from({ length: spec.replicas }, (_, index) => `${statefulSet}-${index}`)
  const list = async () => {
    const { items } = await get<{ items: PodObject[] }>(kubectl, 'pods', `--selector=${selector}`)
    return new Map(items.map((pod) => [pod.metadata.name, pod]))
  }
  // A pod that a mistaken setting has broken comes first, because it has spent the budget.
  const before = await list()
  names.sort((a, b) => Number(isReady(before.get(a))) - Number(isReady(before.get(b))))
  for (const name of names) {
    const old = before.get(name)?.metadata
    note(`Restarting ${name}.`)
    await waitFor(options, async () => {
      const pod = (await list()).get(name)
      if (old !== undefined && pod?.metadata.uid === old.uid) return evict(kubectl, pod.metadata)
      return isReady(pod) ? undefined : `${name} is not ready; see "kubectl logs ${name} --all-containers"`
    })
  }
  return names
}

async function get<T>(kubectl: Kubectl, ...args: string[]): Promise<T> {
  return JSON.parse(await kubectl(['get', ...args, '--output=json']))
}

async function requireBudget(kubectl: Kubectl, labels: Labels): Promise<void> {
  const { items } = await get<{ items: Selecting[] }>(kubectl, 'poddisruptionbudgets')
  const covers = ({ spec: { selector } }: Selecting) =>
    selector !== undefined &&
    Object.entries(selector.matchLabels ?? {}).every(([key, value]) => labels[key] === value)
  if (!items.some(covers))
    throw new Failure(
      'no PodDisruptionBudget covers these pods, so a restart could halt the chain; apply the manifest',
    )
}

function isReady(pod: PodObject | undefined): boolean {
  if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return false
  return pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true
}

/** @returns why the pod is still there. */
async function evict(
  kubectl: Kubectl,
  { name, namespace, uid, deletionTimestamp }: Metadata,
): Promise<string> {
  const stopping = `${name} is stopping`
  if (deletionTimestamp !== undefined) return stopping
  const eviction = {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name },
    deleteOptions: { preconditions: { uid } },
  }
  const path = `/api/v1/namespaces/${namespace}/pods/${name}/eviction`
  try {
    await kubectl(['create', `--raw=${path}`, '--filename=-'], JSON.stringify(eviction))
    return stopping
  } catch (error) {
    if (!(error instanceof Failure) || !/TooManyRequests|Conflict|NotFound/.test(error.message)) throw error
    return `${name} may not stop while another pod is not ready; see "kubectl get pods"`
  }
}

/** @param obstacle says what is awaited, if anything. */
async function waitFor(
  { timeoutMs, note, pollMs = 2_000 }: RestartOptions,
  obstacle: () => Promise<string | undefined>,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs
  for (let last = ''; ; await sleep(pollMs)) {
    const text = await obstacle()
    if (text === undefined) return
    if (performance.now() > deadlineMs)
      throw new Failure(`gave up after ${timeoutMs / 1_000} s, without stopping another pod: ${text}`)
    if (text !== last) note(`Waiting: ${text}.`)
    last = text
  }
}
