// The named schemas that routes refer to. The same objects both validate and document input.
import { faultModels, maxNamespaceBytes } from '../../codec/index.ts'
import { problemCodes } from '../errors.ts'
import { notReadyCodes, phases, signingCodeMeanings, signingCodes, warningCodes } from '../ports.ts'
import {
  base64,
  hexHash,
  hexSignature,
  inputOf,
  integer,
  listOf,
  nullable,
  objectOf,
  ref,
  type Schema,
  text,
  timeMs,
  u32,
  validatorIndex,
} from './parts.ts'

export * from './parts.ts'

const namespace = {
  type: 'string',
  minLength: 1,
  maxLength: maxNamespaceBytes,
  description: `1 to ${maxNamespaceBytes} bytes of UTF-8. Names that start with "diseq/" are reserved for the protocol.`,
} as const

const messageFields = {
  data: { ...base64, description: 'Standard base64 with padding.' },
  namespace,
  timestamp: {
    ...u32,
    description:
      'A 32-bit nonce that distinguishes identical data; a time in milliseconds does not fit. Defaults to 0, so that retries are idempotent.',
  },
  expiresAt: { ...integer, description: 'The last height whose block may include it.' },
}

const messageInput = inputOf(messageFields, {
  optional: ['namespace', 'timestamp', 'expiresAt'],
  description: 'A message to be sequenced. Null in an optional field is the same as omitting it.',
})

const sequencedMessage = objectOf(
  { index: { ...u32, description: 'Zero-based index in the block.' }, id: hexHash, ...messageFields },
  { optional: ['namespace', 'expiresAt'] },
)

const blockTime = { ...timeMs, description: 'Time of its block, in milliseconds since the Unix epoch.' }

const logMessage = objectOf(
  { height: integer, index: u32, id: hexHash, time: blockTime, ...messageFields },
  { optional: ['expiresAt'], description: 'A final message of a namespace, with its position.' },
)

const poolMessage = objectOf(
  {
    id: hexHash,
    receivedAt: timeMs,
    listedBy: listOf(validatorIndex, {
      description: 'Validators whose pool commitments for this height list it, as far as this node knows.',
    }),
    ...messageFields,
  },
  { optional: ['namespace', 'expiresAt'] },
)

const stateFields = {
  height: { ...integer, description: 'Height of its block; only with state "final".' },
  index: { ...u32, description: 'Index in the block; only with state "final".' },
  reason: text,
}

const messageState = objectOf(
  {
    id: hexHash,
    state: { type: 'string', enum: ['pending', 'final', 'expired', 'refused'] },
    ...stateFields,
    time: blockTime,
    ...messageFields,
  },
  { optional: ['height', 'index', 'reason', 'time', ...Object.keys(messageFields)] },
)

const knownState = objectOf(
  {
    id: hexHash,
    state: { type: 'string', enum: ['pending', 'final', 'expired', 'refused', 'unknown'] },
    ...stateFields,
  },
  {
    optional: ['height', 'index', 'reason'],
    description: 'As in MessageState, plus "unknown" if this node has no record of it.',
  },
)

const submitted = objectOf(
  {
    ids: listOf(hexHash, { description: 'Message ids, in the order sent.' }),
    messages: listOf(ref('MessageState'), {
      description: 'With wait=final, in a 200 response: the state of each message.',
    }),
    duplicates: listOf(u32, {
      description:
        'Zero-based indexes of messages that duplicate an earlier one in the request, or that were already known. Absent if there are none.',
    }),
    receipt: ref('Receipt'),
    detail: {
      ...text,
      description:
        'With wait=final, in a 202 response: explains that the messages are not final yet, and what to do next.',
    },
  },
  {
    optional: ['messages', 'duplicates', 'receipt', 'detail'],
    description: "Messages stored on this node's disk.",
  },
)

const header = objectOf({
  version: u32,
  chainId: text,
  height: integer,
  view: u32,
  time: timeMs,
  previousBlockId: hexHash,
  leader: validatorIndex,
  vrfProof: { type: 'string', pattern: '^[0-9a-f]{160}$' },
  commitmentsHash: hexHash,
  batchesHash: hexHash,
  sequenceRoot: hexHash,
  messageCount: u32,
  namespacesRoot: hexHash,
  namespaceCount: u32,
  stateHeight: integer,
  stateRoot: hexHash,
  validatorsHash: hexHash,
  nextValidatorsHash: hexHash,
})

const finalization = objectOf(
  {
    view: u32,
    blockId: hexHash,
    signatures: listOf(objectOf({ validator: validatorIndex, signature: hexSignature })),
  },
  { description: "A quorum's finalize votes, which make the block final." },
)

const block = objectOf(
  {
    height: integer,
    id: hexHash,
    time: timeMs,
    header: { anyOf: [ref('Header'), { type: 'null' }], description: 'Null for genesis.' },
    headerBytes: { ...base64, type: ['string', 'null'], description: 'The bytes whose SHA-256 is the id.' },
    signature: { ...nullable(hexSignature), description: "The leader's signature." },
    messages: listOf(ref('SequencedMessage')),
    commitments: listOf(
      objectOf({ validator: validatorIndex, time: timeMs, entryCount: u32, signature: hexSignature }),
      { description: 'The pool commitments that determined the content.' },
    ),
    finalization: { anyOf: [ref('Finalization'), { type: 'null' }] },
  },
  { description: 'A final block.' },
)

const blockOrder = objectOf({
  height: integer,
  id: hexHash,
  headerBytes: { ...base64, description: 'The bytes whose SHA-256 is the id.' },
  commitments: listOf(
    objectOf({
      validator: validatorIndex,
      bytes: {
        ...base64,
        description: 'As signed: the batches that the validator had, and when it received them.',
      },
      signature: hexSignature,
    }),
  ),
  batches: listOf(
    objectOf({
      id: hexHash,
      author: { ...hexHash, description: 'Key of the node that collected the messages.' },
      messageCount: {
        ...u32,
        description: "The number of the batch's messages in the block, where they are adjacent.",
      },
    }),
  ),
})

const milliseconds = { type: 'number', format: 'double', minimum: 0 } as const
const phaseTimes = objectOf(Object.fromEntries(phases.map((phase) => [phase, milliseconds])), {
  optional: phases,
  description:
    'Durations in milliseconds. collect: from the first pool commitment to a quorum of them; propose: ' +
    'until the proposal; notarize: until its notarization; finalize: until a quorum of finalize votes; ' +
    'store: until the block is on disk.',
})

const heightSummary = objectOf(
  {
    height: integer,
    id: hexHash,
    time: timeMs,
    view: u32,
    leader: validatorIndex,
    messageCount: u32,
    attached: listOf(validatorIndex, {
      description: 'Validators whose pool commitments the leader attached.',
    }),
    voted: listOf(validatorIndex, {
      description: 'The quorum of validators whose finalize votes this node stores.',
    }),
    phases: {
      anyOf: [phaseTimes, { type: 'null' }],
      description: 'Null for blocks that the node synced from peers or stored before its last start.',
    },
  },
  { description: 'A final block without its messages.' },
)

const signedPayload = objectOf({ kind: text, bytes: base64, signature: hexSignature })

const problem = objectOf(
  {
    type: text,
    title: text,
    status: { type: 'integer', minimum: 400, maximum: 599 },
    detail: { ...text, description: 'A human-readable explanation.' },
    code: { type: 'string', enum: problemCodes, description: 'A stable, machine-readable error code.' },
    index: { ...u32, description: 'Zero-based index of the message that caused the error.' },
    ids: listOf(hexHash, {
      description: 'Messages of a streamed request that were accepted before the error.',
    }),
    firstHeight: { ...integer, description: "With code pruned: this node's first block." },
    minSince: { ...integer, description: 'If a resend is too old: the lowest since that this node accepts.' },
    reasonCode: {
      type: 'string',
      enum: [...notReadyCodes, 'no-such-route'],
      description: 'Why the node is not ready, if that is the cause, or that a 404 concerns the route.',
    },
  },
  { optional: ['index', 'ids', 'firstHeight', 'minSince', 'reasonCode'], description: 'RFC 9457.' },
)

const signing = objectOf(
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

const validator = objectOf(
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
        'The release that it claims to run; null for 0.4.0 or older. Absent without a direct connection to it.',
    },
    delays: objectOf(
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

const warning = objectOf({
  code: { type: 'string', enum: warningCodes },
  reason: { ...text, description: 'The problem and its remedy.' },
})

const vote = objectOf(
  {
    kind: { type: 'string', enum: ['notarize', 'nullify', 'finalize'] },
    height: integer,
    view: u32,
    validator: validatorIndex,
    blockId: hexHash,
    signature: hexSignature,
  },
  { optional: ['blockId'] },
)

const evidence = objectOf({
  validator: validatorIndex,
  height: integer,
  first: signedPayload,
  second: signedPayload,
  proof: objectOf(
    { type: { type: 'string', const: 'diseq/1/evidence' }, evidence: base64 },
    { description: 'The same evidence as a proof that can be verified offline.' },
  ),
})

const guards = objectOf(
  { permissioned: { type: 'boolean' }, accounts: { type: 'boolean' }, closed: { type: 'boolean' } },
  {
    optional: ['accounts', 'closed'],
    description: 'How the node says that it keeps outsiders out. Earlier releases announce fewer fields.',
  },
)

const attests = {
  type: 'boolean',
  description: 'Whether the node says that it has `attest: on`.',
} as const

const peer = objectOf(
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
const status = objectOf(
  {
    health: objectOf(
      {
        state: { type: 'string', enum: ['well', 'weak', 'halted', 'behind'] },
        sentence: {
          ...text,
          description: 'Finality, offline validators and the remaining fault tolerance, in words.',
        },
      },
      { description: "The network's health, as this node sees it." },
    ),
    alarms: listOf(objectOf({ name: text, problem: text, remedy: text }), {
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
    backup: objectOf(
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
    signing: ref('Signing'),
    changeRequests: listOf(
      objectOf({
        id: text,
        summary: text,
        signedBy: text,
        action: { type: 'string', enum: ['sign', 'switch-keys', 'submit'] },
      }),
      { description: "Open change requests that await this node's operator; absent if there are none." },
    ),
    membership: objectOf(
      {
        state: { type: 'string', enum: ['joins', 'leaves', 'left'] },
        from: { ...integer, description: 'The first height of this state.' },
        mayStop: { type: 'boolean', description: 'Whether this node can be shut down safely.' },
        reason: { ...text, description: 'A human-readable explanation of the code.' },
      },
      { description: 'Present only for an incoming or outgoing validator.' },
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
    pool: objectOf({ messageCount: u32, sizeBytes: integer, maxBytes: integer }),
    memory: objectOf(
      { usedBytes: integer, limitBytes: integer },
      {
        description:
          "The node's resident memory without mapped files, and its limit. Requires the right to read everything.",
      },
    ),
    startedAt: timeMs,
    synchrony: {
      ...objectOf({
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
      'membership',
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
      'memory',
      'synchrony',
    ],
  },
)

/** All schemas by name, each with that name as its `$id`. */
export const sharedSchemas: readonly (Schema & { readonly $id: string })[] = Object.entries({
  MessageInput: messageInput,
  SequencedMessage: sequencedMessage,
  LogMessage: logMessage,
  PoolMessage: poolMessage,
  MessageState: messageState,
  Submitted: submitted,
  KnownState: knownState,
  Header: header,
  Finalization: finalization,
  Block: block,
  BlockOrder: blockOrder,
  HeightSummary: heightSummary,
  Problem: problem,
  Signing: signing,
  Validator: validator,
  Vote: vote,
  Evidence: evidence,
  Peer: peer,
  Status: status,
}).map(([$id, schema]) => ({ $id, ...schema }))
