// The schemas of what a node reports about itself, its peers and the validators.
import { faultModels } from '../../../core/codec/index.ts'
import type { NodeStatus, Validator, ValidatorReply } from '../../../core/types/index.ts'
import type * as views from '../node-views.ts'
import { notReadyCodes, signingCodeMeanings, signingCodes, warningCodes } from '../node-views.ts'
import type { ValidatorActivity } from '../ports.ts'
import {
  hexHash,
  integer,
  listOf,
  nullable,
  objectOf,
  ref,
  text,
  timeMs,
  u32,
  validatorIndex,
} from './parts.ts'

export const signing = objectOf<views.SigningView>(
  {
    isSigning: { type: 'boolean' },
    code: {
      type: 'string',
      enum: signingCodes,
      description: `${Object.entries(signingCodeMeanings)
        .map(([code, meaning]) => `${code}: ${meaning}`)
        .join('; ')}.`,
    },
    reason: { ...text, description: 'A human-readable explanation of the code.' },
    obstacle: {
      ...text,
      description: 'For a follower: what would prevent it from signing if it became a validator.',
    },
    obstacleCode: { type: 'string', enum: signingCodes, description: 'The obstacle as a code.' },
  },
  { optional: ['obstacle', 'obstacleCode'], description: 'Whether a validator is signing, and if not, why.' },
)

export const validator = objectOf<ValidatorReply & Validator & ValidatorActivity>(
  {
    index: validatorIndex,
    name: text,
    votingKey: hexHash,
    vrfKey: hexHash,
    peerId: text,
    nodeKey: hexHash,
    power: u32,
    signing: ref('Signing'),
    missedVotes: {
      ...u32,
      description:
        'How many of the last `recentBlocks` final blocks at which it had voting power carry no ' +
        'signature from it: no pool commitment, finalize vote or proposal. A finalization needs only a ' +
        'quorum, so a missing vote alone means nothing.',
    },
    lastSignedHeight: {
      ...nullable(integer),
      description: 'The latest of these blocks that carries its signature.',
    },
    version: {
      ...nullable(text),
      description:
        'The release that it claims to run; null if it names none. Absent without a direct connection to it.',
    },
    delays: objectOf<views.DelaysView>(
      {
        isSlow: { type: 'boolean', description: 'Whether it is much slower than the other validators.' },
        proposalMs: {
          ...nullable(integer),
          description: "Median time from a quorum's pool commitments to its proposal.",
        },
        voteMs: { ...nullable(integer), description: 'Median time from a proposal to its vote.' },
        turns: { ...u32, description: 'How many of its latest turns as leader were measured.' },
        missedTurns: { ...u32, description: 'How many of those ended before its proposal arrived.' },
      },
      { description: 'Present if this node is a validator, and has measured it in the last five minutes.' },
    ),
  },
  { optional: ['version', 'delays'] },
)

const warning = objectOf<views.WarningView>({
  code: { type: 'string', enum: warningCodes },
  reason: { ...text, description: 'The problem and its remedy.' },
})

const guards = objectOf<views.GuardsView>(
  { permissioned: { type: 'boolean' }, accounts: { type: 'boolean' }, closed: { type: 'boolean' } },
  {
    optional: ['accounts', 'closed'],
    description: 'How the node says that it keeps outsiders out.',
  },
)

const attests = {
  type: 'boolean',
  description: 'Whether the node says that it signs attester lists, with `attest: on` or `blocks`.',
} as const

export const peer = objectOf<views.PeerView>(
  {
    peerId: text,
    address: text,
    direction: { type: 'string', enum: ['inbound', 'outbound'] },
    validator: nullable(u32),
    finalHeight: nullable(integer),
    latencyMs: {
      type: ['number', 'null'],
      format: 'double',
      description: 'Round-trip time of the latest ping or request.',
    },
    guards,
    attests,
  },
  { optional: ['guards', 'attests'] },
)

// Every number must be an integer, because released Python clients refuse a status that has a fraction.
export const status = objectOf<NodeStatus & { isBehind?: boolean; isAtTip?: boolean }>(
  {
    health: objectOf<views.HealthView>(
      {
        state: { type: 'string', enum: ['well', 'weak', 'halted', 'behind'] },
        sentence: {
          ...text,
          description: 'Finality, offline validators and the remaining fault tolerance, in words.',
        },
      },
      { description: "The network's health, as this node sees it." },
    ),
    alarms: listOf(objectOf<views.AlarmView>({ name: text, problem: text, remedy: text }), {
      description: "Problems that need the operator's attention, with their remedies.",
    }),
    chainId: text,
    genesisHash: hexHash,
    version: text,
    protocol: { ...u32, description: 'The latest protocol version that this release supports.' },
    faultModel: { type: 'string', enum: faultModels },
    rules: { ...u32, description: 'The protocol version in effect at the next height.' },
    eraBlocks: { ...u32, description: 'Blocks per era; 0 if the chain has no eras.' },
    peerId: text,
    validator: { ...nullable(u32), description: "This node's validator index; null for a follower." },
    firstHeight: { ...integer, description: 'The first block that this node has.' },
    firstBlockTime: timeMs,
    blocksPerDay: {
      ...integer,
      description: 'The block rate over the last 256 blocks.',
    },
    history: {
      type: 'string',
      description: "The node's option of this name: all, eras, or a period such as 30d.",
    },
    disk: objectOf(
      {
        freeBytes: integer,
        growthBytesPerDay: {
          type: ['integer', 'null'],
          format: 'int64',
          description: 'Null for ten minutes after a start.',
        },
        daysLeft: {
          type: ['integer', 'null'],
          format: 'int64',
          description: 'Null while free space is not shrinking.',
        },
      },
      { description: 'The disk that will be full first. Requires the same right as memory.' },
    ),
    backup: objectOf<views.BackupView>(
      {
        time: {
          type: ['integer', 'null'],
          format: 'int64',
          description: 'Of the last backup that reached its repository; null before the first.',
        },
        ageMs: { ...integer, description: 'Since then, or since backups were set up.' },
        problem: { type: ['string', 'null'], description: 'Why DiseqBackupFailed is raised.' },
        note: {
          type: 'string',
          description: 'Why the last backup removed no old snapshots, if that is no failure.',
        },
      },
      {
        optional: ['note'],
        description: 'Only on a node with scheduled backups. Requires the same right as memory.',
      },
    ),
    finalHeight: integer,
    finalBlockId: hexHash,
    finalBlockTime: timeMs,
    stateRoot: hexHash,
    height: { ...integer, description: 'The current consensus height.' },
    view: u32,
    isReady: { type: 'boolean' },
    reason: { ...text, description: 'Why the node is not ready.' },
    reasonCode: { type: 'string', enum: notReadyCodes, description: 'The reason as a code.' },
    isBehind: {
      type: 'boolean',
      description:
        'If it is not ready: whether it knows of blocks that it lacks. Its diseq-not-ready header is then catching-up.',
    },
    isAtTip: {
      type: 'boolean',
      description:
        'If it is not ready: whether enough validators confirm that it lacks no block, as during a halt.',
    },
    signing: ref('Signing'),
    changeRequests: listOf(
      objectOf<views.AwaitingRequestView>({
        id: text,
        summary: text,
        signedBy: text,
        action: { type: 'string', enum: ['sign', 'switch-keys', 'submit'] },
      }),
      { description: "Open change requests that await this node's operator; absent if there are none." },
    ),
    membership: objectOf<views.MembershipView>(
      {
        state: { type: 'string', enum: ['joins', 'leaves', 'left'] },
        from: { ...integer, description: 'The first height of this state.' },
        mayStop: { type: 'boolean', description: 'Whether this node can be shut down safely.' },
        reason: { ...text, description: 'A human-readable explanation of the code.' },
      },
      { description: 'Present only for an incoming or outgoing validator.' },
    ),
    retiredKeys: listOf(
      objectOf<views.RetiredKeyView>({
        name: { ...text, description: 'Its directory in keys/retired.' },
        mayDelete: { type: 'boolean', description: 'Whether no sealed message or contract needs it.' },
        reason: text,
      }),
      { description: "The keys that rotations have replaced in this node's home; absent if there are none." },
    ),
    warnings: listOf(warning, { description: 'Warnings for the operator; empty if there are none.' }),
    peerCount: u32,
    permissioned: {
      type: 'boolean',
      description: 'Whether the node connects only to validators and listed peers.',
    },
    guards,
    attests,
    usesStateSync: { type: 'boolean', description: 'Whether the node skips blocks when it is far behind.' },
    allows: objectOf(
      { validators: u32, listedPeers: u32 },
      { description: 'Present only if it is permissioned.' },
    ),
    deniedNames: listOf(text, { description: 'Present only if it denies validators by name.' }),
    pool: objectOf({ messageCount: u32, sizeBytes: integer, maxBytes: integer }),
    memory: objectOf<views.MemoryView>(
      { usedBytes: integer, limitBytes: integer },
      {
        description:
          "The node's resident memory without mapped files, and its limit. Requires the right to read everything.",
      },
    ),
    startedAt: timeMs,
    synchrony: {
      ...objectOf<views.SynchronyView>({
        deltaMs: {
          ...integer,
          description: "The genesis file's bound on delays between honest validators.",
        },
        reachedPower: {
          ...integer,
          description: 'Voting power that responds within the bound, including this validator.',
        },
        longestDelayMs: { ...integer, description: 'Longest round trip to a validator.' },
        longestPauseMs: { ...integer, description: 'Longest pause of this process.' },
        timesAway: {
          ...integer,
          description: 'Times it has paused voting since it started, after a stall or loss of connectivity.',
        },
      }),
      description: 'Delays in the last ten minutes; only in the synchronous fault model.',
    },
  },
  {
    optional: [
      'reason',
      'reasonCode',
      'isBehind',
      'isAtTip',
      'membership',
      'retiredKeys',
      'changeRequests',
      'guards',
      'attests',
      'usesStateSync',
      'firstBlockTime',
      'blocksPerDay',
      'history',
      'disk',
      'backup',
      'allows',
      'deniedNames',
      'memory',
      'synchrony',
    ],
  },
)
