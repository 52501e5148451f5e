// Defines DISEQ's Prometheus metrics: names, help texts, units and labels. Labels have bounded cardinality
// (validators, kinds, reasons) and never contain text from peers or clients.
import { Counter, Gauge, Histogram, type Registry } from 'prom-client'
import { type NetworkFamily, networkFamilies } from './network-figures.ts'

const milliseconds = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30]
const fineMilliseconds = [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5]

type Make = ReturnType<typeof makerOf>

export type Instruments = ReturnType<typeof makeInstruments>

export function makeInstruments(registry: Registry) {
  const make = makerOf(registry)
  return {
    ...nodeInstruments(make),
    ...chainInstruments(make),
    ...poolInstruments(make),
    ...accountInstruments(make),
    ...machineInstruments(make),
  }
}

function makerOf(registry: Registry) {
  const registers = [registry]
  const gauge = <L extends string = never>(name: string, help: string, labelNames: readonly L[] = []) =>
    new Gauge<L>({ name, help, labelNames, registers })
  const counter = <L extends string = never>(name: string, help: string, labelNames: readonly L[] = []) =>
    new Counter<L>({ name, help, labelNames, registers })
  const histogram = <L extends string = never>(
    name: string,
    help: string,
    labelNames: readonly L[] = [],
    buckets = milliseconds,
  ) => new Histogram<L>({ name, help, labelNames, buckets, registers })
  return { gauge, counter, histogram }
}

function nodeInstruments({ gauge, counter }: Make) {
  return {
    // The node
    info: gauge('diseq_node_info', 'Always 1; the labels identify the build and the node', [
      'version',
      'chain',
      'peer',
      'validator',
    ]),
    isReady: gauge('diseq_node_ready', '1 if /health/ready reports ready'),
    isDiskStalled: gauge('diseq_storage_stalled', '1 if a write has been in progress for three seconds'),
    isSigning: gauge('diseq_node_signing', '1 if this node is a validator that is able to sign'),
    keyUsedElsewhere: gauge(
      'diseq_node_key_used_elsewhere',
      "1 if signing has stopped because another process is using this validator's key",
    ),
    clockAhead: gauge(
      'diseq_node_clock_ahead_seconds',
      "Offset of the local clock from the other validators' (positive if ahead); 0 if unknown",
    ),
    alarm: gauge('diseq_node_alarm', '1 if /v1/status reports this alarm', ['alarm']),
    warning: gauge('diseq_node_warning', '1 if /v1/status reports this warning', ['code']),

    // Delays, only in the synchronous model
    delayBound: gauge(
      'diseq_delay_bound_seconds',
      'Delay bound from the genesis file; 0 unless the fault model is synchronous',
    ),
    delay: gauge(
      'diseq_delay_longest_seconds',
      'Longest round trip of a small frame in the last ten minutes',
      ['validator'],
    ),
    reachedPower: gauge(
      'diseq_delay_reached_power',
      'Voting power that responds within the delay bound, including this validator',
    ),
    pause: gauge(
      'diseq_delay_longest_pause_seconds',
      'Longest pause of this process in the last ten minutes',
    ),
    timesAway: counter(
      'diseq_delay_times_away_total',
      'Times this validator paused voting after a stall or loss of connectivity',
    ),
    slowHeights: counter(
      'diseq_delay_slow_heights_total',
      'Heights that had to wait for twice the delay bound',
    ),
    isForked: gauge(
      'diseq_chain_forked',
      '1 if two blocks are final at one height and the operator must resolve the fork',
    ),
  }
}

function chainInstruments({ gauge, counter, histogram }: Make) {
  return {
    // The chain
    finalHeight: gauge('diseq_chain_final_height', 'Height of the latest final block'),
    bestKnownHeight: gauge(
      'diseq_chain_best_known_height',
      'Highest final height reported by more than the tolerated faulty voting power',
    ),
    finalBlockTime: gauge('diseq_chain_final_block_time_seconds', 'Unix timestamp of the latest final block'),
    blocks: counter('diseq_chain_blocks_total', 'Blocks finalized on this node, by voting or by sync', [
      'way',
    ]),
    messages: counter('diseq_chain_messages_total', 'Messages in finalized blocks'),
    batches: counter('diseq_chain_batches_total', 'Batches in finalized blocks'),
    batchBytes: counter('diseq_chain_batch_bytes_total', 'Bytes of batches in finalized blocks'),
    dropped: counter(
      'diseq_chain_dropped_messages_total',
      'Accepted messages that can no longer be included in the chain',
      ['state'],
    ),
    finality: histogram(
      'diseq_batch_finality_seconds',
      'Time from this validator receiving a batch until its block is on disk',
    ),

    // Consensus
    height: gauge('diseq_consensus_height', 'Current consensus height'),
    view: gauge('diseq_consensus_view', 'Current view; 0 unless a leader has failed'),
    views: counter('diseq_consensus_views_total', 'Successful and failed views of finalized blocks', [
      'outcome',
    ]),
    timeouts: counter(
      'diseq_consensus_timeouts_total',
      'View and finalization timeouts; slow-leader counts the shortened views of leaders that this node distrusts',
      ['timer'],
    ),
    phase: histogram(
      'diseq_consensus_phase_seconds',
      'Duration of each consensus phase',
      ['phase'],
      fineMilliseconds,
    ),
    ownVotes: counter('diseq_consensus_signed_total', 'Signing attempts by this validator', ['kind']),
    signaturesRefused: counter(
      'diseq_consensus_signatures_refused_total',
      'Signing attempts rejected by the signing record (double-sign protection)',
    ),
    missedCommitments: counter(
      'diseq_consensus_missed_commitments_total',
      "Blocks without this validator's pool commitment, because it was offline, slow or partitioned",
      ['validator'],
    ),
    missedVotes: counter(
      'diseq_consensus_missed_votes_total',
      "Locally stored finalizations without this validator's vote; some are normal, since a quorum suffices",
      ['validator'],
    ),
    validatorDelay: gauge(
      'diseq_consensus_validator_delay_seconds',
      "Median delay of a validator's recent proposals or votes, as this validator sees it",
      ['validator', 'kind'],
    ),
    validatorSlow: gauge(
      'diseq_consensus_validator_slow',
      '1 if a validator is much slower than the others, or misses most of its turns as leader',
      ['validator'],
    ),
    convicted: gauge('diseq_consensus_evidence_validators', 'Validators with evidence of double-signing'),
  }
}

function accountInstruments({ gauge, counter }: Make) {
  const labels = ['account'] as const
  return {
    accountBytes: counter('diseq_account_bytes_total', 'Bytes charged to the account, with overhead', labels),
    accountMessages: counter('diseq_account_messages_total', 'Messages charged to the account', labels),
    accountRefusals: counter(
      'diseq_account_refusals_total',
      'Requests and batches that were refused or had to wait',
      ['account', 'reason'],
    ),
    accountQuota: gauge('diseq_account_quota_bytes_per_day', 'Its quota; +Inf if it has none', labels),
  }
}

function poolInstruments({ gauge, counter }: Make) {
  return {
    // The pool
    sealedCalls: counter(
      'diseq_sealed_calls_total',
      'Requests to open a sealed message: answered with shares or a complaint, ignored, or dropped (full queue, outdated signer)',
      ['outcome'],
    ),
    poolBatches: gauge('diseq_pool_batches', 'Pending batches'),
    poolMessages: gauge('diseq_pool_messages', 'Pending messages'),
    poolBytes: gauge('diseq_pool_size_bytes', 'Size of the pool in bytes'),
    poolMaxBytes: gauge('diseq_pool_limit_bytes', 'Pool capacity in bytes'),
    poolClientUsage: gauge(
      'diseq_pool_client_usage_ratio',
      "Used fraction of the tightest limit on this node's clients: their quarter of the pool, or the backlog. From about 1, submissions receive 503",
    ),
    poolOldest: gauge(
      'diseq_pool_oldest_age_seconds',
      'Age of the oldest pending batch; 0 if the pool is empty',
    ),
    poolRefused: counter('diseq_pool_refused_total', 'Batches rejected by the pool', ['reason']),
    batchesWanted: gauge('diseq_pool_batches_wanted', 'Batches being fetched from peers'),
    batchesDropped: counter('diseq_pool_batches_dropped_total', 'Batches dropped at admission to shed load'),

    // Peers
    peers: gauge('diseq_network_peers', 'Connected peers', ['kind']),
    connectedPower: gauge(
      'diseq_network_connected_power',
      'Voting power of the connected validators, including this one',
    ),
    quorumPower: gauge('diseq_network_quorum_power', 'Voting power required for a quorum'),
    validatorConnected: gauge('diseq_network_validator_connected', '1 if the validator is connected', [
      'validator',
    ]),
    validatorScore: gauge(
      'diseq_network_validator_score',
      'Gossip score; negative scores indicate misbehavior',
      ['validator'],
    ),
    validatorLatency: gauge('diseq_network_validator_latency_seconds', 'Round-trip time', ['validator']),
    lowestScore: gauge(
      'diseq_network_lowest_score',
      'Lowest gossip score among connected peers; 0 without peers',
    ),
    invalid: gauge('diseq_network_invalid_frames', 'Invalid data received from connected peers'),
    gossipQueue: gauge('diseq_network_gossip_queue_bytes', 'Bytes queued for gossip'),
    signaturesVerified: counter(
      'diseq_network_signatures_verified_total',
      'Frame and block signatures verified',
    ),
    network: Object.fromEntries(
      Object.entries(networkFamilies).map(([name, { help, labels }]) => [
        name,
        counter(name, help, [...labels]),
      ]),
    ) as Record<NetworkFamily, Counter<string>>,
  }
}

function machineInstruments({ gauge, counter, histogram }: Make) {
  return {
    // Sync
    behind: gauge('diseq_sync_blocks_behind', 'Number of final blocks by which this node lags its peers'),

    // Memory
    memoryUsed: gauge('diseq_node_memory_used_bytes', 'Resident memory without mapped files'),
    memoryLimit: gauge(
      'diseq_node_memory_limit_bytes',
      "The container's memory limit, or else the machine's memory",
    ),
    heapLimit: gauge('diseq_node_heap_limit_bytes', 'Limit of the JavaScript heap'),

    // The disk
    write: histogram(
      'diseq_storage_write_seconds',
      'Write duration, including fsync for synced writes',
      ['file', 'sync'],
      fineMilliseconds,
    ),
    databaseBytes: gauge(
      'diseq_storage_database_size_bytes',
      'Size of the database on disk. Measured every 15 s, and less often beyond 1,500 files',
    ),
    repairs: counter('diseq_storage_repairs_total', 'Damaged parts of the database that were repaired', [
      'kind',
    ]),
    unrepaired: gauge(
      'diseq_storage_unrepaired',
      'Damaged parts of the database that could not be repaired yet',
    ),
    scrubs: counter('diseq_storage_scrubs_total', 'Times that the scrub has read the whole database'),
    freeBytes: gauge('diseq_storage_free_bytes', "Free space on the disk that holds the node's home"),
    daysLeft: gauge(
      'diseq_storage_days_left',
      'Days until the disk is full at the current rate; infinite while free space is not shrinking',
    ),
    backupAge: gauge(
      'diseq_storage_backup_age_seconds',
      'Age of the last scheduled backup that reached its repository; before the first, the time since they were set up. No sample on a node without them',
    ),

    // HTTP
    requests: counter('diseq_http_requests_total', 'HTTP requests served', ['method', 'route', 'status']),
    requestTime: histogram('diseq_http_request_seconds', 'HTTP request duration, excluding streams', [
      'route',
    ]),
    writesWaiting: gauge('diseq_writes_waiting', 'Large requests waiting for their turn', ['server']),
    writesHeld: gauge('diseq_writes_held_bytes', 'Memory of requests that are not answered yet', ['server']),
    readsWaiting: gauge('diseq_reads_waiting', 'Reads that wait for their turn in the read budget', ['lane']),
    readsTime: counter(
      'diseq_reads_seconds_total',
      'CPU time spent on reads, including an estimate for compression',
    ),
    readsUnsent: gauge('diseq_reads_unsent_bytes', 'Memory of replies that clients have not received yet'),
    readsRefused: counter('diseq_reads_refused_total', 'Reads refused because the read budget was exhausted'),
    readsDisconnected: counter(
      'diseq_reads_disconnected_total',
      'Slow readers disconnected because others needed their memory',
    ),
    streamReaders: gauge('diseq_http_stream_readers', 'Connected stream clients'),
    streamBuffered: gauge('diseq_http_stream_buffered_bytes', 'Bytes of events buffered for stream clients'),
    streamDropped: counter(
      'diseq_http_stream_let_go_total',
      'Stream clients disconnected because they stopped reading',
    ),
  }
}
