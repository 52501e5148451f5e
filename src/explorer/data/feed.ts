// The explorer's live state: what the node reports, and what has been verified. Views read these signals; only this
// file writes them. Polling the status keeps them current. The live stream makes updates faster, but nothing relies on it.
import { batch, computed, signal } from '@preact/signals'
import { sleep } from '../../client/transport/signals.ts'
import type { AccountReply, NodeStatus } from '../../client/index.ts'
import type { TrustedBlock } from '../../proofs/index.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { describeRejection } from '../logic/rejection.ts'
import { getJson, getReport, NodeError, ownNode } from './api.ts'
import { nodeNow, tick } from './clock.ts'
import { kept, reloadIfChanged, reloadPage } from './reload.ts'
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
/** Data of this age is outdated. One slow or lost poll does not reach it. */
const staleMs = 12_000
const pinKey = `genesis at ${ownNode}`

export interface Failure {
  readonly height: number
  /** A clause without a full stop. */
  readonly reason: string
  /** The rejected proof, which the user can download. */
  readonly proof: unknown
}

/** Undefined while the live stream does not work. */
export const live = signal<LiveView | undefined>(undefined)
/** The validators that the live stream called online when the status arrived, so that both describe the same moment. */
export const online = signal<LiveView['online'] | undefined>(undefined)
export const status = signal<NodeStatus | undefined>(undefined)
export const account = signal<AccountReply | undefined>(undefined)
export const validators = signal<ValidatorsReply | undefined>(undefined)
export const genesis = signal<GenesisInfo | undefined>(undefined)
/** Verified blocks, ascending by height. */
export const blocks = signal<readonly HeightSummary[]>([])
export const verifiedCount = signal(0)
export const failure = signal<Failure | undefined>(undefined)
export const pinnedGenesis = signal<string | undefined>(undefined)

export const isPinBroken = computed(
  () =>
    pinnedGenesis.value !== undefined &&
    genesis.value !== undefined &&
    pinnedGenesis.value !== genesis.value.hash,
)

/** Whether the user's account may not read everything. It then gets no live view and no blocks. */
export const isConfined = computed(() => account.value !== undefined && account.value.read !== 'all')

export const finalHeight = computed(() =>
  Math.max(status.value?.finalHeight ?? 0, live.value?.finalHeight ?? 0, blocks.value.at(-1)?.height ?? 0),
)

/** When the page asked for the status that it shows. */
const statusAt = signal(Date.now())
/** Why the latest request for the status has failed. */
const statusError = signal<string | undefined>(undefined)
/** Since when the page has been waiting for the genesis or for the next blocks; undefined if it has them all. */
const waitingSince = signal<number | undefined>(Date.now())

/** Says why the page does not show the node's current state; undefined if it does. */
export const staleness = computed(() => {
  const isOld = (time: number) => Math.abs(tick.value - time) > staleMs
  const shown = status.value === undefined ? '' : ' Showing its last known state.'
  if (statusError.value !== undefined)
    return { state: 'unreachable', sentence: statusError.value + shown } as const
  if (isOld(statusAt.value)) return { state: 'stale', sentence: `Waiting for the node.${shown}` } as const
  if (waitingSince.value === undefined || !isOld(waitingSince.value)) return undefined
  return { state: 'stale', sentence: 'The node does not return its latest blocks. Retrying.' } as const
})

/** The node's earliest block; older ones may have been pruned. */
export const firstHeight = computed(() => status.value?.firstHeight ?? 1)

/** Whether the node has a final block at this height. Every node has genesis. */
export function hasBlock(height: number): boolean {
  return height === 0 || (height >= firstHeight.value && height <= finalHeight.value)
}

let tip: TrustedBlock | undefined
let isFetching = false
let stream: EventSource | undefined
/** The number of events since the stream was opened, and since the last poll. */
let events = { total: 0, recent: 0 }
/** The numbers of the last status request that was sent, and of the last whose result was used. */
const statusRequests = { sent: 0, used: 0 }

export function startFeed(): void {
  newestSetFrom.subscribe((from) => {
    if (from > 1) void refreshStatus()
  })
  const poll = (): void => {
    void refreshStatus()
    watch()
  }
  setInterval(poll, statusMs)
  document.addEventListener('visibilitychange', poll)
  void Promise.all([trustNode(), refreshStatus()]).then(() => {
    waitingSince.value = undefined
    watch()
    for (const cause of [finalHeight, isConfined]) cause.subscribe(() => void fetchBlocks())
  })
}

/** Loads the node's genesis, which is the root of trust, and the user's pinned hash. */
async function trustNode(): Promise<void> {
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
        return
      }
      genesis.value = answer.info
      pinGenesis(readPreference(pinKey) ?? readPreference(formerPinKey()))
      return
    } catch (error) {
      if (!(error instanceof NodeError)) throw error
      await sleep(retryMs)
    }
  }
}

export function pinGenesis(hash: string | undefined): void {
  writePreference(pinKey, hash)
  writePreference(formerPinKey(), undefined)
  pinnedGenesis.value = hash
}

/** Releases up to 0.8.0 stored a pin under the chain's name, so a chain with another name escaped it. */
function formerPinKey(): string {
  return `genesis of ${genesis.value?.chainId}`
}

/** Opens the live stream, or replaces one that has been silent since the last poll. A stream that a proxy no longer forwards
 *  looks like that of an idle node, because `EventSource` hides keep-alives, but every new stream starts with an event.
 *  A hidden tab has no stream: browsers allow six connections per origin, so it could block new tabs. */
function watch(): void {
  const isWanted = !document.hidden && status.value !== undefined && !isConfined.value
  if (isWanted && events.recent > 0) {
    events.recent = 0
    return
  }
  stream?.close()
  if (events.total === 0) live.value = undefined
  events = { total: 0, recent: 0 }
  if (!isWanted) return
  stream = new EventSource(`${ownNode}/v1/live`)
  stream.addEventListener('live', ({ data }: MessageEvent<string>) => {
    events = { total: events.total + 1, recent: events.recent + 1 }
    const view = JSON.parse(data) as LiveView
    // A validator came online or went offline, which changes the health summary.
    if (String(view.online) !== String(live.value?.online)) void refreshStatus()
    live.value = view
  })
  stream.addEventListener('error', () => {
    live.value = undefined
    void refreshStatus()
  })
}

/** Fetches and verifies new blocks, one request at a time. */
async function fetchBlocks(): Promise<void> {
  if (isFetching) return
  isFetching = true
  const verifiedHeight = () => tip?.height ?? 0
  try {
    while (failure.value === undefined && !isConfined.value && finalHeight.value > verifiedHeight()) {
      const before = verifiedHeight()
      waitingSince.value ??= Date.now()
      // Retry here, because an idle chain sends no event that would trigger it.
      const hasSucceeded = await succeeds(fetchPage(finalHeight.value))
      if (verifiedHeight() > before) waitingSince.value = undefined
      await sleep(hasSucceeded ? fetchPauseMs : retryMs)
    }
  } finally {
    isFetching = false
    waitingSince.value = undefined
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
  // A block may become final between the two responses. It is left for the next page, which has its summary.
  const headers = answer.headers.filter(({ height }) => height <= (reply.heights.at(-1)?.height ?? 0))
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
  kept.tip = { genesisHash: genesis.value?.hash, height: last.height, id: last.id }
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
  const [number, askedAt] = [++statusRequests.sent, Date.now()]
  const result = await loadStatus().catch((error: unknown) => {
    if (error instanceof NodeError) return error
    throw error
  })
  // Requests overlap, and one that hangs ends after those that followed it.
  if (number < statusRequests.used) return
  statusRequests.used = number
  statusError.value = result instanceof NodeError ? result.message : undefined
  if (result instanceof NodeError) return
  batch(() => {
    account.value = result.own
    status.value = result.state
    validators.value = result.set
    online.value = live.value?.online
    statusAt.value = askedAt
  })
}

async function loadStatus() {
  const [state, set, own] = await Promise.all([
    getReport<NodeStatus>('/v1/status'),
    getReport<ValidatorsReply>('/v1/validators'),
    getJson<AccountReply>('/v1/account'),
  ])
  if (state === undefined) throw new NodeError('The node does not return its status.')
  // Several nodes may share the address, and each has its own start time.
  await reloadIfChanged(`start of ${state.peerId}`, state.startedAt)
  if (state.peerId !== (status.value ?? state).peerId && mayHaveOtherChain(state)) await reloadPage()
  return { state, set, own }
}

/** Whether a node that the page has not used may have other blocks: its last one differs, or it started after the page. */
function mayHaveOtherChain({ finalHeight, finalBlockId, startedAt }: NodeStatus): boolean {
  const { id = finalBlockId } = blocks.value.find(({ height }) => height === finalHeight) ?? {}
  return id !== finalBlockId || nodeNow() - startedAt < Date.now() - performance.timeOrigin
}
