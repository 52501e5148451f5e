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
type Labels = Readonly<Record<string, string>>
interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly labels?: Labels
  readonly deletionTimestamp?: string
}
interface PodObject {
  readonly metadata: Metadata
  readonly status?: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] }
}
interface Selector {
  readonly matchLabels?: Labels
  readonly matchExpressions?: readonly {
    readonly key: string
    readonly operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist'
    readonly values?: readonly string[]
  }[]
}
interface SetObject {
  readonly spec: {
    readonly replicas: number
    readonly ordinals?: { readonly start?: number }
    readonly selector: Selector
    readonly template: Pick<PodObject, 'metadata'>
  }
}

/** @returns the pods' names, in the order of their restarts. @throws Failure, leaving the remaining pods running. */
export async function restartPods(options: RestartOptions): Promise<string[]> {
  const { kubectl, statefulSet, note } = options
  const { spec } = await get<SetObject>(kubectl, 'statefulset', statefulSet)
  const first = spec.ordinals?.start ?? 0
  const names = Array.from({ length: spec.replicas }, (_, index) => `${statefulSet}-${first + index}`)
  // Unlike the template's labels, the selector cannot change, so it also matches the pods of an earlier template.
  const selector = Object.entries(spec.selector.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`)
  const list = async () => {
    const { items } = await get<{ items: PodObject[] }>(kubectl, 'pods', `--selector=${selector}`)
    const own = items.filter((pod) => names.includes(pod.metadata.name))
    return new Map(own.map((pod) => [pod.metadata.name, pod]))
  }
  const before = await list()
  await requireBudget(kubectl, [spec.template, ...before.values()])
  // A pod that a mistaken setting has broken comes first, because it has spent the budget.
  names.sort((a, b) => Number(isReady(before.get(a))) - Number(isReady(before.get(b))))
  for (const name of names) {
    const old = before.get(name)?.metadata
    note(`Restarting ${name}.`)
    await waitFor(options, async () => {
      const pods = await list()
      const pod = pods.get(name)
      if (old === undefined || pod?.metadata.uid !== old.uid) return unreadyOf(pods, [name])
      // The budget alone is not enough: it may miss some pods, as it does if its selector has a version label.
      return (isReady(pod) && unreadyOf(pods, names)) || evict(kubectl, pod.metadata)
    })
  }
  await waitFor(options, async () => unreadyOf(await list(), names))
  return names
}

async function get<T>(kubectl: Kubectl, ...args: string[]): Promise<T> {
  return JSON.parse(await kubectl(['get', ...args, '--output=json']))
}

async function requireBudget(kubectl: Kubectl, pods: readonly PodObject[]): Promise<void> {
  const { items } = await get<{ items: { spec: { selector?: Selector } }[] }>(kubectl, 'poddisruptionbudgets')
  const selectors = items.flatMap(({ spec }) => spec.selector ?? [])
  if (!selectors.some((selector) => pods.some(({ metadata }) => selects(selector, metadata.labels))))
    throw new Failure(
      'no PodDisruptionBudget covers these pods, so a restart could halt the chain; apply the manifest',
    )
}

function selects({ matchLabels = {}, matchExpressions = [] }: Selector, labels: Labels = {}): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      const [exists, isIn] = [Object.hasOwn(labels, key), values.some((value) => value === labels[key])]
      return { In: isIn, NotIn: !isIn, Exists: exists, DoesNotExist: !exists }[operator]
    })
  )
}

/** Names the first of these pods that is missing or not ready, if any. */
function unreadyOf(pods: ReadonlyMap<string, PodObject>, names: readonly string[]): string | undefined {
  const name = names.find((each) => !isReady(pods.get(each)))
  return name && `${name} is not ready; see "kubectl logs ${name} --all-containers --ignore-errors"`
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
    if (!(error instanceof Failure) || !/\((TooManyRequests|Conflict|NotFound)\)/.test(error.message))
      throw error
    return `the disruption budget does not let ${name} stop yet; see "kubectl get pods,poddisruptionbudgets"`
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
