// The home view: network health, headline figures, and the latest blocks and messages.
import { verdictOf } from '../../util/verdict.ts'
import { AwaitingRequests } from '../components/awaiting-requests.tsx'
import { FinalityChart } from '../components/chart.tsx'
import { countOf, isActive, Link, Page, Stats, sizeOf, Verdict } from '../components/common.tsx'
import { useAsync, useNow } from '../components/hooks.ts'
import { LatestMessages } from '../components/latest-messages.tsx'
import { Strip } from '../components/strip.tsx'
import {
  blocks,
  type Failure,
  failure,
  finalHeight,
  live,
  online,
  staleness,
  status,
  validators,
} from '../data/feed.ts'
import { listNamespaces } from '../data/namespaces.ts'
import { shownNamespaces } from '../data/shown.ts'
import { throughput } from '../logic/stats.ts'

export function OverviewView() {
  // Nothing else from this node is worth showing.
  if (failure.value !== undefined) return <Untrusted {...failure.value} />
  return (
    <article>
      <div class="heading">
        <Health />
        <Link to={{ view: 'send' }} class="button primary">
          Send <span class="extra">a message</span>
        </Link>
      </div>
      <Alarms />
      <AwaitingRequests />
      <Totals />
      <Strip />
      <div class="columns">
        <LatestMessages />
        <FinalityChart />
      </div>
    </article>
  )
}

function Alarms() {
  const alarms = staleness.value?.state === 'unreachable' ? [] : (status.value?.alarms ?? [])
  if (alarms.length === 0) return null
  return (
    <div>
      {alarms.map(({ name, problem }) => (
        <Verdict key={name + problem} ok={false}>
          <strong>{name}</strong>: {problem}. <Link to={{ view: 'node' }}>Remedy</Link>
        </Verdict>
      ))}
    </div>
  )
}

function Totals() {
  const now = useNow()
  const set = validators.value
  const active = set?.validators.filter(isActive) ?? []
  const onlineCount = active.filter(({ index }) => online.value?.includes(index)).length
  const list = useAsync(loadNamespaces, [], { pollMs: 10_000 }).value
  const more = list?.next === null ? '' : '+'
  const total = list?.namespaces.reduce((sum, { messageCount }) => sum + messageCount, 0)
  const pool = (live.value ?? status.value)?.pool
  // Blocks that the page has not received are no sign of an idle chain.
  const isCurrent = staleness.value === undefined && (blocks.value.length > 0 || finalHeight.value === 0)
  const rate = isCurrent ? throughput(blocks.value, now) : undefined
  return (
    <Stats
      items={[
        ['Block height', finalHeight.value.toLocaleString(), 'latest final block'],
        ['Throughput', rate && formatRate(rate.messages), 'messages/s'],
        ['Block rate', rate && formatRate(rate.blocks), 'blocks/s'],
        [
          'Namespaces',
          list && `${list.namespaces.length}${more}`,
          total === undefined ? '' : `${more && 'over '}${countOf(total, 'message')}`,
        ],
        ['Validators', online.value && set && `${onlineCount} / ${active.length}`, 'online'],
        [
          'Pending',
          pool?.messageCount.toLocaleString(),
          pool === undefined ? '' : `${sizeOf(pool.sizeBytes)} in pool`,
        ],
      ]}
    />
  )
}

function formatRate(rate: number): string {
  return rate.toLocaleString([], { maximumFractionDigits: rate < 1 ? 2 : rate < 100 ? 1 : 0 })
}

async function loadNamespaces() {
  const list = await listNamespaces({ limit: '200' })
  for (const { namespace } of list.namespaces) shownNamespaces.set(namespace, true)
  return list
}

function Untrusted({ height, reason }: Failure) {
  return (
    <Page title="Do not trust this node">
      <Verdict ok={false}>
        Block {height} failed verification: {reason}. <Link to={{ view: 'verification' }}>Details</Link>
      </Verdict>
      <p>
        Use another node of this network and notify this node’s operator. Either the node is faulty, or its
        responses were altered in transit.
      </p>
    </Page>
  )
}

const healthLabels = {
  well: 'Healthy',
  alarm: 'Alarm',
  weak: 'Degraded',
  halted: 'Halted',
  behind: 'Not ready',
  unreachable: 'Offline',
  stale: 'Outdated',
} as const

function Health() {
  const node = status.value
  const health = staleness.value ?? (node?.health && verdictOf(node.health, node.alarms))
  const label = health && healthLabels[health.state]
  return (
    <div class="health" role="status">
      <h1>
        {health && (
          <span class={`badge ${['alarm', 'stale'].includes(health.state) ? 'weak' : health.state}`}>
            {label}
          </span>
        )}{' '}
        {health?.sentence.replace(`${label}: `, '') ?? 'Connecting…'}
      </h1>
    </div>
  )
}
