// Collects a node's Prometheus metrics. Some are updated by events; the rest are sampled on each scrape. Nothing else
// reads them.
import { getHeapStatistics } from 'node:v8'
import { type Counter, collectDefaultMetrics, Registry } from 'prom-client'
import type { Accounts } from '../../../state/accounts/index.ts'
import {
  type ReadFigures,
  type ReplyTime,
  type StatusView,
  type WarningView,
  warningCodes,
  type WriteFigures,
} from '../../api/index.ts'
import type { SetRules } from '../../../core/codec/index.ts'
import type { CoreState, Input, Output } from '../../../core/consensus/index.ts'
import type { Network } from '../../network/index.ts'
import { powerOf } from '../../../core/quorum/index.ts'
import type { FinalEvent, ChainReplica } from '../../replica/index.ts'
import { fileSizesIn, type Repairs } from '../../../state/storage/index.ts'
import type { Genesis, Height, ValidatorIndex } from '../../../core/types/index.ts'
import { memoryView } from '../memory-limit.ts'
import type { NodeSynchrony } from '../synchronous/warnings.ts'
import { remedies } from '../health/alarms.ts'
import type { Disks } from '../health/disk-forecast.ts'
import type { DiskStall } from '../health/disk-stall.ts'
import type { PhaseTime } from '../health/height-log.ts'
import type { ValidatorDelays } from '../health/validator-delays.ts'
import { watchDatabaseSize } from './database-size.ts'
import { type Instruments, makeInstruments } from './instruments.ts'
import { networkFigures } from './network-figures.ts'
import type { OnWrite } from './timed-storage.ts'

/** Sources that are read at each scrape. */
interface MetricsSources {
  readonly genesis: Genesis
  readonly replica: ChainReplica
  readonly network: Network
  readonly accounts: Pick<Accounts, 'all'>
  readonly store: { readonly repairs: Pick<Repairs, 'counts'> }
  readonly unrepaired: () => readonly string[]
  readonly disk: Pick<Disks, 'forecast'>
  readonly stall: Pick<DiskStall, 'reason'>
  readonly delays: Pick<ValidatorDelays, 'figures'>
  readonly poolMaxBytes: number
  readonly version: string
  readonly status: () => Pick<StatusView, 'signing' | 'alarms' | 'backup'>
  readonly clockAheadMs: () => number | undefined
  readonly warnings: () => readonly WarningView[]
  readonly isReady: () => boolean
  /** Undefined unless the fault model is synchronous. */
  readonly synchrony: Pick<NodeSynchrony, 'view' | 'delays'> | undefined
  readonly streamFigures: () => { readers: number; dropped: number; bufferedBytes: number }
  readonly readFigures: () => ReadFigures
  readonly writeFigures: () => readonly WriteFigures[]
}

export class NodeMetrics {
  readonly registry = new Registry()
  readonly #instruments: Instruments = makeInstruments(this.registry)
  #finalByVoting: Height = -1
  #sources: MetricsSources | undefined

  /** Starts collecting the default process metrics. Not called for nodes without metrics. */
  start(): void {
    collectDefaultMetrics({ register: this.registry })
  }

  /** Measures the database until the returned function is called. Its size has no sample before the first result. */
  watchDatabase(path: string): () => void {
    const { databaseBytes } = this.#instruments
    databaseBytes.remove()
    return watchDatabaseSize({
      fileSizes: () => fileSizesIn(path),
      onSize: (bytes) => databaseBytes.set(bytes),
    })
  }

  attach(sources: MetricsSources): void {
    this.#sources = sources
    const { replica } = sources
    sources.replica.onFinal((event) => this.#onFinal(event, sources))
    // Initialize to 0, so that a rate exists before the first miss.
    for (const name of validatorNames(replica.sets.next).values()) {
      this.#instruments.missedCommitments.inc({ validator: name }, 0)
      this.#instruments.missedVotes.inc({ validator: name }, 0)
    }
    for (const timer of ['view', 'finalize', 'slow-leader']) this.#instruments.timeouts.inc({ timer }, 0)
    for (const state of ['expired', 'refused']) this.#instruments.dropped.inc({ state }, 0)
    for (const way of ['voting', 'sync']) this.#instruments.blocks.inc({ way }, 0)
    for (const outcome of ['final', 'failed']) this.#instruments.views.inc({ outcome }, 0)
  }

  /** Refreshes the info labels: a running node may join or leave the validator set. */
  #nameNode({ genesis, network, replica: { validator }, version }: MetricsSources): void {
    const labels = {
      version,
      chain: genesis.chainId,
      peer: network.peerId,
      validator: validator === undefined ? 'none' : String(validator),
    }
    this.#instruments.info.reset()
    this.#instruments.info.set(labels, 1)
  }

  /** Renders the body of `/metrics`. */
  async text(): Promise<string> {
    if (this.#sources !== undefined) this.#poll(this.#sources)
    if (this.#sources?.stall.reason === undefined) return this.registry.metrics()
    // libp2p's metric of the file system would wait for the disk.
    const names = this.registry.getMetricsAsArray().map(({ name }) => name)
    const texts = names
      .filter((name) => name !== 'nodejs_fs_usage_bytes')
      .map((name) => this.registry.getSingleMetricAsString(name))
    return `${(await Promise.all(texts)).join('\n\n')}\n`
  }

  /** Call after each step of the core. */
  onStep(input: Input, outputs: readonly Output[], core: CoreState, phases: readonly PhaseTime[]): void {
    const { phase, timeouts, ownVotes } = this.#instruments
    for (const ended of phases) phase.observe({ phase: ended.phase }, ended.ms / 1000)
    const { deltaMs } = this.#sources?.genesis ?? {}
    if (
      deltaMs !== undefined &&
      phases.some((ended) => ended.phase === 'finalize' && ended.ms >= 2 * deltaMs)
    )
      this.#instruments.slowHeights.inc()
    if (input.kind === 'timer' && (input.timer.kind === 'view' || input.timer.kind === 'finalize')) {
      const isLive = input.timer.height === core.context.height && input.timer.view >= core.view
      const leader = core.context.leaders[input.timer.view]
      const isShortened =
        input.timer.kind === 'view' &&
        this.#sources?.replica.distrustedLeaders.some(({ validator }) => validator === leader)
      if (isLive) timeouts.inc({ timer: isShortened ? 'slow-leader' : input.timer.kind })
    }
    for (const output of outputs) {
      if (output.kind === 'sign-vote') ownVotes.inc({ kind: output.body.kind })
      else if (output.kind === 'sign-proposal') ownVotes.inc({ kind: 'proposal' })
      else if (output.kind === 'append-block') this.#finalByVoting = output.finalization.height
    }
  }

  /** Returns a function to call after each write to the database or the signing record. */
  onWrite(file: 'database' | 'signing-record'): OnWrite {
    const { write } = this.#instruments
    return ({ isSynced, ms }) => write.observe({ file, sync: String(isSynced) }, ms / 1000)
  }

  onScrubbed(): void {
    this.#instruments.scrubs.inc()
  }

  /** Returns a function that counts calls to open sealed messages. */
  countSealedCalls(): (outcome: string, count: number) => void {
    const { sealedCalls } = this.#instruments
    for (const outcome of ['shares', 'complaint', 'ignored', 'dropped']) sealedCalls.inc({ outcome }, 0)
    return (outcome, count) => sealedCalls.inc({ outcome }, count)
  }

  onReply({ method, route, status, seconds }: ReplyTime): void {
    const { requests, requestTime } = this.#instruments
    requests.inc({ method, route, status: String(status) })
    // A stream stays open as long as its client wants, so its duration is meaningless.
    if (route !== '/v1/stream' && route !== '/v1/live') requestTime.observe({ route }, seconds)
  }

  #onFinal({ height, final, messageIds, expired, refused }: FinalEvent, { replica }: MetricsSources): void {
    const { blocks, messages, batches, batchBytes, dropped, views, missedCommitments, missedVotes } =
      this.#instruments
    const { block, finalization } = final
    blocks.inc({ way: height === this.#finalByVoting ? 'voting' : 'sync' })
    messages.inc(messageIds.length)
    batches.inc(final.batches.length)
    batchBytes.inc(final.batches.reduce((total, { bytes }) => total + bytes.length, 0))
    dropped.inc({ state: 'expired' }, expired.length)
    dropped.inc({ state: 'refused' }, refused.length)
    views.inc({ outcome: 'final' })
    views.inc({ outcome: 'failed' }, finalization.view)
    const attached = new Set(block.commitments.map((commitment) => commitment.validator))
    const voted = new Set(finalization.signatures.map((signature) => signature.validator))
    const rules = replica.sets.at(height)
    for (const [index, name] of rules === undefined ? [] : validatorNames(rules)) {
      if (!attached.has(index)) missedCommitments.inc({ validator: name })
      if (!voted.has(index)) missedVotes.inc({ validator: name })
    }
    this.#observeFinality(final, replica.validator)
  }

  /** Records each batch's time to finality, counted from when this validator received it. The receive times come from
   *  the validator's own pool commitment, if the block includes it. */
  #observeFinality({ block, batches }: FinalEvent['final'], validator: ValidatorIndex | undefined): void {
    const own = block.commitments.find((commitment) => commitment.validator === validator)
    if (own === undefined) return
    const included = new Set(batches.map(({ id }) => id))
    const now = Date.now()
    for (const { batchId, receivedAt } of own.entries) {
      if (included.has(batchId)) this.#instruments.finality.observe(Math.max(0, now - receivedAt) / 1000)
    }
  }

  #poll(sources: MetricsSources): void {
    const { replica } = sources
    const { state } = replica.head
    const { core } = replica
    const set = this.#instruments
    set.isReady.set(sources.isReady() ? 1 : 0)
    this.#nameNode(sources)
    const { signing, alarms, backup } = sources.status()
    if (backup === undefined) set.backupAge.remove()
    else set.backupAge.set(backup.ageMs / 1_000)
    const { isSigning, code } = signing
    set.isSigning.set(isSigning ? 1 : 0)
    set.keyUsedElsewhere.set(code === 'used-elsewhere' ? 1 : 0)
    set.clockAhead.set((sources.clockAheadMs() ?? 0) / 1_000)
    const warnings = sources.warnings().map(({ code }) => code)
    for (const code of warningCodes) set.warning.set({ code }, warnings.includes(code) ? 1 : 0)
    for (const alarm of Object.keys(remedies))
      set.alarm.set({ alarm }, alarms.some(({ name }) => name === alarm) ? 1 : 0)
    set.finalHeight.set(state.height)
    set.bestKnownHeight.set(replica.bestKnownHeight)
    set.finalBlockTime.set(state.time / 1000)
    set.behind.set(Math.max(0, replica.bestKnownHeight - state.height))
    set.height.set(core.context.height)
    set.view.set(core.view)
    set.convicted.set(replica.evidence.length)
    this.#checkDelays(sources)
    this.#pollValidatorDelays(sources)
    this.#pollPool(sources)
    this.#pollPeers(sources)
    this.#pollAccounts(sources)
    this.#pollNetwork(sources.network.counters())
    const streams = sources.streamFigures()
    set.streamReaders.set(streams.readers)
    set.streamBuffered.set(streams.bufferedBytes)
    setTotal(set.streamDropped, streams.dropped)
    this.#pollReads(sources.readFigures())
    for (const { server, waiting, heldBytes } of sources.writeFigures()) {
      set.writesWaiting.set({ server }, waiting)
      set.writesHeld.set({ server }, heldBytes)
    }
    const { usedBytes, limitBytes } = memoryView()
    set.memoryUsed.set(usedBytes)
    set.memoryLimit.set(limitBytes)
    set.heapLimit.set(getHeapStatistics().heap_size_limit)
    const { freeBytes, daysLeft } = sources.disk.forecast
    set.repairs.reset()
    for (const [kind, count] of sources.store.repairs.counts) set.repairs.inc({ kind }, count)
    set.unrepaired.set(sources.unrepaired().length)
    set.freeBytes.set(freeBytes)
    set.daysLeft.set(daysLeft ?? Number.POSITIVE_INFINITY)
    set.isDiskStalled.set(sources.stall.reason === undefined ? 0 : 1)
  }

  #checkDelays({ replica, synchrony }: MetricsSources): void {
    if (synchrony === undefined) return
    const set = this.#instruments
    const { deltaMs, reachedPower, longestPauseMs, timesAway } = synchrony.view()
    set.delayBound.set(deltaMs / 1000)
    set.reachedPower.set(reachedPower)
    set.pause.set(longestPauseMs / 1000)
    setTotal(set.timesAway, timesAway)
    set.isForked.set(replica.synchrony?.fork === undefined ? 0 : 1)
    for (const [index, name] of validatorNames(replica.sets.next).entries()) {
      const worstMs = synchrony.delays.worstMs(index)
      if (worstMs !== undefined) set.delay.set({ validator: name }, worstMs / 1000)
    }
  }

  #pollValidatorDelays({ replica, delays }: MetricsSources): void {
    const { validatorDelay, validatorSlow } = this.#instruments
    const figures = delays.figures()
    for (const gauge of [validatorDelay, validatorSlow]) gauge.reset()
    for (const [index, validator] of validatorNames(replica.sets.next)) {
      const { isSlow = false, proposalMs = null, voteMs = null } = figures.get(index) ?? {}
      validatorSlow.set({ validator }, isSlow ? 1 : 0)
      if (proposalMs !== null) validatorDelay.set({ validator, kind: 'proposal' }, proposalMs / 1000)
      if (voteMs !== null) validatorDelay.set({ validator, kind: 'vote' }, voteMs / 1000)
    }
  }

  #pollReads(reads: ReadFigures): void {
    const set = this.#instruments
    for (const [lane, count] of Object.entries(reads.waiting)) set.readsWaiting.set({ lane }, count)
    set.readsUnsent.set(reads.unsentBytes)
    setTotal(set.readsTime, reads.usedSeconds)
    setTotal(set.readsRefused, reads.refusedCount)
    setTotal(set.readsDisconnected, reads.disconnectedCount)
  }

  #pollPool({ replica, poolMaxBytes }: MetricsSources): void {
    const set = this.#instruments
    const { mempool } = replica
    const { batches, messages, bytes, refused } = mempool.stats()
    set.poolBatches.set(batches)
    set.poolMessages.set(messages)
    set.poolBytes.set(bytes)
    set.poolMaxBytes.set(poolMaxBytes)
    set.poolClientUsage.set(replica.clientUsage)
    const [oldest] = mempool.oldest(1)
    set.poolOldest.set(oldest === undefined ? 0 : Math.max(0, Date.now() - oldest.receivedAt) / 1000)
    set.poolRefused.reset()
    for (const [reason, count] of Object.entries(refused)) set.poolRefused.inc({ reason }, count)
    const { batchesWanted = 0, batchesDropped = 0, signaturesRefused = 0 } = replica.counters()
    set.batchesWanted.set(batchesWanted)
    setTotal(set.batchesDropped, batchesDropped)
    setTotal(set.signaturesRefused, signaturesRefused)
  }

  #pollAccounts({ accounts }: MetricsSources): void {
    const { accountBytes, accountMessages, accountRefusals, accountQuota } = this.#instruments
    for (const counter of [accountBytes, accountMessages, accountRefusals]) counter.reset()
    for (const { name: account, usage, terms } of accounts.all) {
      accountBytes.inc({ account }, usage.bytes)
      accountMessages.inc({ account }, usage.messages)
      for (const [reason, count] of Object.entries(usage.refusals))
        accountRefusals.inc({ account, reason }, count)
      accountQuota.set({ account }, terms.bytesPerDay ?? Number.POSITIVE_INFINITY)
    }
  }

  #pollPeers({ network, replica }: MetricsSources): void {
    const { validator } = replica
    const { next } = replica.sets
    const set = this.#instruments
    const peers = network.peers()
    const byValidator = new Map(peers.map((peer) => [peer.validator, peer]))
    const connected = peers.flatMap((peer) => (peer.validator === undefined ? [] : [peer.validator]))
    const present = new Set(validator === undefined ? connected : [...connected, validator])
    set.peers.set({ kind: 'validator' }, connected.length)
    set.peers.set({ kind: 'other' }, peers.length - connected.length)
    set.connectedPower.set(powerOf(next.powers, present))
    set.quorumPower.set(next.thresholds.quorum)
    set.lowestScore.set(peers.length === 0 ? 0 : Math.min(...peers.map(({ score }) => score)))
    set.invalid.set(peers.reduce((total, { invalidCount }) => total + invalidCount, 0))
    set.validatorConnected.reset()
    set.validatorScore.reset()
    set.validatorLatency.reset()
    for (const [index, name] of validatorNames(next)) {
      if (index === validator) continue
      const peer = byValidator.get(index)
      set.validatorConnected.set({ validator: name }, peer === undefined ? 0 : 1)
      if (peer === undefined) continue
      set.validatorScore.set({ validator: name }, peer.score)
      if (peer.latencyMs !== undefined) set.validatorLatency.set({ validator: name }, peer.latencyMs / 1000)
    }
  }

  #pollNetwork({
    signatures_verified = 0,
    gossip_queued_bytes = 0,
    ...counters
  }: Record<string, number>): void {
    const { network, gossipQueue, signaturesVerified } = this.#instruments
    gossipQueue.set(gossip_queued_bytes)
    setTotal(signaturesVerified, signatures_verified)
    for (const family of Object.values(network)) family.reset()
    for (const { family, labels, value } of networkFigures(counters)) network[family].inc(labels, value)
  }
}

/** Sets a counter to a total maintained elsewhere. */
function setTotal(counter: Counter, value: number): void {
  counter.reset()
  counter.inc(value)
}

/** Maps each validator's index to its label, which includes the index because names need not be unique. */
function validatorNames({ set }: SetRules): Map<ValidatorIndex, string> {
  const members = [...set.validators.entries()].filter(([, { power }]) => power > 0)
  return new Map(
    members.map(([index, { name }]) => [index, name === '' ? String(index) : `${index} ${name}`]),
  )
}
