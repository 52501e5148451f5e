// The explorer's live state: what the node reports, and what has been verified. Views read these signals; only this
// file writes them.
import { computed, signal } from '@preact/signals'
import { sleep } from '../../client/core/signals.ts'
import type { AccountReply, NodeStatus } from '../../client/index.ts'
import type { TrustedBlock } from '../../proofs/index.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { describeRejection } from '../logic/rejection.ts'
import { getJson, NodeError, ownNode } from './api.ts'
import type { GenesisInfo } from './worker.ts'
import { verify, newestSetFrom } from './verifier.ts'
import type { HeightSummary, LiveView, ValidatorsReply } from './replies.ts'

/** Blocks kept in memory: five minutes of a busy chain. */
const blocksMax = 4_000
/** Even a node that has just completed state sync has this many blocks. */
const firstBlocks = 64
const pageBlocks = 100
/** If the feed falls further behind, it skips to the latest blocks. */
const gapMax = 1_000
/** Minimum interval between block requests; a busy chain produces a dozen blocks in this time. */
const fetchPauseMs = 250
const retryMs = 1_000
const statusMs = 5_000

export interface Failure {
  readonly height: number
  /** A clause without a full stop. */
  readonly reason: string
  /** The rejected proof, which the user can download. */
  readonly proof: unknown
}

export const live = signal<LiveView | undefined>(undefined)
export const status = signal<NodeStatus | undefined>(undefined)
export const account = signal<AccountReply | undefined>(undefined)
export const validators = signal<ValidatorsReply | undefined>(undefined)
export const genesis = signal<GenesisInfo | undefined>(undefined)
export const isReachable = signal(true)
/** Verified blocks, ascending by height. */
export const blocks = signal<readonly HeightSummary[]>([])
export const verifiedCount = signal(0)
export const failure = signal<Failure | undefined>(undefined)
export const pinnedGenesis = signal<string | undefined>(undefined)
/** Namespaces seen so far, most recent last. */
export const namespaces = signal<readonly string[]>([])

export const isPinBroken = computed(
  () =>
    pinnedGenesis.value !== undefined &&
    genesis.value !== undefined &&
    pinnedGenesis.value !== genesis.value.hash,
)

/** Whether the user's account may not read everything. It then gets no live view and no blocks. */
export const isConfined = computed(() => account.value !== undefined && account.value.read !== 'all')

export const finalHeight = computed(() => (isConfined.value ? status.value : live.value)?.finalHeight ?? 0)

/** The node's earliest block; older ones may have been pruned. */
export const firstHeight = computed(() => status.value?.firstHeight ?? 1)

/** Whether the node has a final block at this height. Every node has genesis. */
export function hasBlock(height: number): boolean {
  return height === 0 || (height >= firstHeight.value && height <= finalHeight.value)
}

let tip: TrustedBlock | undefined
let isFetching = false
/** Undefined while the tab is hidden. */
let source: EventSource | undefined

export function startFeed(): void {
  newestSetFrom.subscribe((from) => {
    if (from > 1) void refreshStatus()
  })
  setInterval(() => void refreshStatus(), statusMs)
  void Promise.all([trustNode(), refreshStatus()]).then(([isTrusted]) => {
    if (!isTrusted) return
    document.addEventListener('visibilitychange', () => {
      watch()
      void refreshStatus()
    })
    isConfined.subscribe(watch)
  })
}

/** Loads the node's genesis, which is the root of trust, and the user's pinned hash. False if the genesis is invalid. */
async function trustNode(): Promise<boolean> {
  for (;;) {
    try {
      const text = JSON.stringify(await getJson<unknown>('/v1/genesis'))
      const answer = await verify({ kind: 'trust', genesis: text })
      if (!answer.ok) {
        reportFailure({
          height: 0,
          reason: `the genesis is invalid: ${describeRejection(answer)}`,
          proof: text,
        })
        return false
      }
      genesis.value = answer.info
      pinnedGenesis.value = readPreference(pinKey(answer.info.chainId))
      return true
    } catch (error) {
      if (!(error instanceof NodeError)) throw error
      isReachable.value = false
      await sleep(retryMs)
    }
  }
}

export function pinGenesis(hash: string | undefined): void {
  writePreference(pinKey(genesis.value?.chainId ?? ''), hash)
  pinnedGenesis.value = hash
}

function pinKey(chainId: string): string {
  return `genesis of ${chainId}`
}

/** Follows the node while the tab is visible. Browsers allow six connections per origin, so streams in hidden tabs would
 *  block new tabs. */
function watch(): void {
  if (document.hidden || isConfined.peek()) {
    source?.close()
    source = undefined
    return
  }
  if (source !== undefined) return
  const opened = new EventSource(`${ownNode}/v1/live`)
  source = opened
  opened.addEventListener('live', ({ data }: MessageEvent<string>) => {
    isReachable.value = true
    const view = JSON.parse(data) as LiveView
    // A validator came online or went offline, which changes the health summary.
    if (String(view.online) !== String(live.value?.online)) void refreshStatus()
    live.value = view
    void fetchBlocks()
  })
  opened.addEventListener('error', () => {
    isReachable.value = false
    // EventSource does not reconnect after a proxy's 502.
    if (opened.readyState !== EventSource.CLOSED) return
    source = undefined
    setTimeout(watch, retryMs)
  })
}

/** Fetches and verifies new blocks, one request at a time. */
async function fetchBlocks(): Promise<void> {
  if (isFetching) return
  isFetching = true
  try {
    while (failure.value === undefined && (live.value?.finalHeight ?? 0) > (tip?.height ?? 0)) {
      // Retry here, because an idle chain sends no event that would trigger it.
      await sleep((await succeeds(fetchPage(live.value?.finalHeight ?? 0))) ? fetchPauseMs : retryMs)
    }
  } finally {
    isFetching = false
  }
}

async function succeeds(request: Promise<void>): Promise<boolean> {
  try {
    await request
    return true
  } catch (error) {
    if (!(error instanceof NodeError)) throw error
    return false
  }
}

async function fetchPage(latest: number): Promise<void> {
  const first = firstHeight.value
  const isGap = tip === undefined || latest - tip.height > gapMax || tip.height + 1 < first
  if (isGap) tip = undefined
  const from = tip === undefined ? Math.max(first, latest - firstBlocks + 1) : tip.height + 1
  const range = `from=${from}&limit=${pageBlocks}`
  const [proof, reply] = await Promise.all([
    getJson<unknown>(`/v1/headers?${range}`),
    getJson<{ heights: readonly HeightSummary[] }>(`/v1/heights?${range}`),
  ])
  if (proof === undefined || reply === undefined) return
  const answer = await verify({
    kind: 'headers',
    proof,
    from,
    ...(tip === undefined ? {} : { trusted: tip }),
  })
  if (!answer.ok) {
    reportFailure({ height: from, reason: describeRejection(answer), proof })
    return
  }
  const { headers } = answer
  const idOf = new Map(headers.map(({ height, id }) => [height, id]))
  const forged = reply.heights.find(({ height, id }) => idOf.has(height) && idOf.get(height) !== id)
  if (forged !== undefined) {
    const reason = `the id of block ${forged.height} does not match its proof`
    reportFailure({ height: forged.height, reason, proof })
    return
  }
  const last = headers.at(-1)
  if (last === undefined) return
  tip = last as TrustedBlock
  verifiedCount.value += headers.length
  const shown = reply.heights.filter(({ height }) => idOf.has(height))
  const before = isGap ? [] : blocks.value
  blocks.value = [...before, ...shown].slice(-blocksMax)
}

/** Stops the feed. Only the first failure is kept. */
export function reportFailure(found: Failure): void {
  failure.value ??= found
}

async function refreshStatus(): Promise<void> {
  if (document.hidden && status.value !== undefined) return
  try {
    const [state, set, own] = await Promise.all([
      getJson<NodeStatus>('/v1/status'),
      getJson<ValidatorsReply>('/v1/validators'),
      getJson<AccountReply>('/v1/account'),
    ])
    account.value = own
    status.value = state
    validators.value = set
    isReachable.value = true
  } catch (error) {
    if (!(error instanceof NodeError)) throw error
    isReachable.value = false
  }
}

export function rememberNamespaces(found: readonly (string | undefined)[]): void {
  const known = new Set(namespaces.value)
  const fresh = found.filter((name) => name !== undefined && !known.has(name)) as string[]
  if (fresh.length > 0) namespaces.value = [...new Set([...namespaces.value, ...fresh])].slice(-200)
}
