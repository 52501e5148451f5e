// The named schemas to which routes refer. The same objects check input and describe it.
import { faultModels, maxNamespaceBytes } from '../../codec/index.ts'
import { problemCodes } from '../errors.ts'
import { notReadyCodes, phases, signingCodes, warningCodes } from '../ports.ts'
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
  description: `1 to ${maxNamespaceBytes} bytes of UTF-8. Names that begin with "diseq/" are the protocol's own.`,
} as const

const messageFields = {
  data: { ...base64, description: 'Standard base64 with padding.' },
  namespace,
  timestamp: {
    ...u32,
    description:
      'A 32-bit nonce that makes equal data distinct; a time in milliseconds does not fit. 0 if absent, so that resending is harmless.',
  },
  expiresAt: { ...integer, description: 'The last height whose block may include it.' },
}

const messageInput = inputOf(messageFields, {
  optional: ['namespace', 'timestamp', 'expiresAt'],
  description: 'A message to be sequenced. Null in an optional field means the same as its absence.',
})

const sequencedMessage = objectOf(
  { index: { ...u32, description: 'Place in the block, from 0.' }, id: hexHash, ...messageFields },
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
      description: 'Validators whose pool commitments of this height list it, as far as this node has them.',
    }),
    ...messageFields,
  },
  { optional: ['namespace', 'expiresAt'] },
)

const stateFields = {
  height: { ...integer, description: 'Of its block; with state "final" only.' },
  index: { ...u32, description: 'Place in the block; with state "final" only.' },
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
    description: 'As MessageState; "unknown": this node never saw it.',
  },
)

const submitted = objectOf(
  {
    ids: listOf(hexHash, { description: 'Of the messages, in the order sent.' }),
    messages: listOf(ref('MessageState'), {
      description: 'With wait=final, in a reply of 200: where each is.',
    }),
    duplicates: listOf(u32, {
      description:
        'Which messages, from 0, add nothing: equal to one before them in the request, or known already. Absent where there are none.',
    }),
    receipt: ref('Receipt'),
    detail: {
      ...text,
      description:
        'With wait=final, in a reply of 202: that the messages are not yet final, and how to go on.',
    },
  },
  {
    optional: ['messages', 'duplicates', 'receipt', 'detail'],
    description: "Messages that are on this node's disk.",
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
  { description: 'The finalize votes of a quorum: what makes the block final.' },
)

const block = objectOf(
  {
    height: integer,
    id: hexHash,
    time: timeMs,
    header: { anyOf: [ref('Header'), { type: 'null' }], description: 'Null for genesis.' },
    headerBytes: { ...base64, type: ['string', 'null'], description: 'The bytes whose SHA-256 is the id.' },
    signature: { ...nullable(hexSignature), description: "The leader's." },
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
      bytes: { ...base64, description: 'As signed: which batches the validator had, and since when.' },
      signature: hexSignature,
    }),
  ),
  batches: listOf(
    objectOf({
      id: hexHash,
      author: { ...hexHash, description: 'Key of the node that collected the messages.' },
      messageCount: {
        ...u32,
        description: 'Messages of the batch in the block, which stand there together.',
      },
    }),
  ),
})

const milliseconds = { type: 'number', format: 'double', minimum: 0 } as const
const phaseTimes = objectOf(Object.fromEntries(phases.map((phase) => [phase, milliseconds])), {
  optional: phases,
  description:
    'Milliseconds. collect: from the first pool commitment to a quorum of them; propose: to the proposal; notarize: to ' +
    'its notarization; finalize: to a quorum of finalize votes; store: to the block on disk.',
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
      description: 'Validators whose finalize votes this node keeps: a quorum.',
    }),
    phases: {
      anyOf: [phaseTimes, { type: 'null' }],
      description: 'Null for blocks that the node fetched, and for those of before its start.',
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
    detail: { ...text, description: 'One plain sentence.' },
    code: { type: 'string', enum: problemCodes, description: 'What programs branch on.' },
    index: { ...u32, description: 'Which of the messages sent it is about, from 0.' },
    ids: listOf(hexHash, { description: 'Messages of a streamed request that were accepted before it.' }),
    firstHeight: { ...integer, description: 'pruned: the first block that this node has.' },
  },
  { optional: ['index', 'ids', 'firstHeight'], description: 'RFC 9457.' },
)

const signing = objectOf(
  {
    isSigning: { type: 'boolean' },
    code: {
      type: 'string',
      enum: signingCodes,
      description:
        'signing; convicted: signs, but leads no more, since the chain holds evidence that its key signed twice; ' +
        'follows: no validator; catching-up; record-missing, record-older: its signing record is gone or an old copy; ' +
        'used-elsewhere: another process signs with its key; awaits-others: it asks what it signed before; ' +
        'awaits-height: it signs from a later block on; blocks-missing: its database lacks blocks that it signed, and no ' +
        'other validator has them; absent: none of the recent blocks has a signature of it; unknown: there is no block to tell by.',
    },
    reason: { ...text, description: 'The same in words.' },
    obstacle: {
      ...text,
      description: 'Of a node that is no validator: why it could not sign if it became one.',
    },
    obstacleCode: { type: 'string', enum: signingCodes, description: 'The same as a code.' },
  },
  { optional: ['obstacle', 'obstacleCode'], description: 'Whether a validator signs, else why not.' },
)

const validator = objectOf({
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
      'Of the last `recentBlocks` final blocks at which it had power, those that carry no signature of it: neither its ' +
      'pool commitment, nor its vote in the finalization, nor its proposal. A quorum of votes is enough for a ' +
      'finalization, so a missing vote alone says nothing.',
  },
  lastSignedHeight: { ...nullable(integer), description: 'The last of these blocks that carries one.' },
})

const warning = objectOf({
  code: { type: 'string', enum: warningCodes },
  reason: { ...text, description: 'What is wrong and what to do.' },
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
    { description: 'The same for a verifier, to be checked offline.' },
  ),
})

const peer = objectOf({
  peerId: text,
  address: text,
  direction: { type: 'string', enum: ['inbound', 'outbound'] },
  validator: nullable(u32),
  finalHeight: nullable(integer),
  latencyMs: {
    type: ['number', 'null'],
    format: 'double',
    description: 'Round trip of the last ping or request.',
  },
})

const status = objectOf(
  {
    health: objectOf(
      {
        state: { type: 'string', enum: ['well', 'weak', 'halted', 'behind'] },
        sentence: { ...text, description: 'What waits, who is away, how many more may fail.' },
      },
      { description: 'How the network is, as this node sees it.' },
    ),
    alarms: listOf(objectOf({ name: text, problem: text, remedy: text }), {
      description: 'Problems that need the operator, with their remedies.',
    }),
    chainId: text,
    genesisHash: hexHash,
    version: text,
    protocol: { ...u32, description: 'The newest rules that this software knows.' },
    faultModel: { type: 'string', enum: faultModels },
    rules: { ...u32, description: 'The rules in force at the next height.' },
    eraBlocks: { ...u32, description: 'Blocks of an era; 0 where the chain has none.' },
    peerId: text,
    validator: { ...nullable(u32), description: "This node's index; null where it only follows." },
    firstHeight: { ...integer, description: 'The first block that this node has.' },
    finalHeight: integer,
    finalBlockId: hexHash,
    finalBlockTime: timeMs,
    stateRoot: hexHash,
    height: { ...integer, description: 'The height under way.' },
    view: u32,
    isReady: { type: 'boolean' },
    reason: { ...text, description: 'Why it is not ready.' },
    reasonCode: { type: 'string', enum: notReadyCodes, description: 'The same for programs.' },
    signing: ref('Signing'),
    membership: objectOf(
      {
        state: { type: 'string', enum: ['joins', 'leaves', 'left'] },
        from: { ...integer, description: 'The first height of this state.' },
        mayStop: { type: 'boolean', description: 'Whether the network can do without this node.' },
        reason: { ...text, description: 'The same in words.' },
      },
      { description: 'Only of a node that becomes a validator or is none any more.' },
    ),
    warnings: listOf(warning, { description: 'What its operator has to look at; empty where all is well.' }),
    peerCount: u32,
    permissioned: {
      type: 'boolean',
      description: 'Whether the node connects only to validators and listed peers.',
    },
    allows: objectOf(
      { validators: u32, listedPeers: u32 },
      { description: 'Present only if it is permissioned.' },
    ),
    pool: objectOf({ messageCount: u32, sizeBytes: integer, maxBytes: integer }),
    startedAt: timeMs,
    synchrony: {
      ...objectOf({
        deltaMs: {
          ...integer,
          description: 'The longest delay between honest validators that genesis allows.',
        },
        reachedPower: { ...integer, description: 'Power that answers within it, this validator included.' },
        longestDelayMs: { ...integer, description: 'Longest round trip to a validator.' },
        longestPauseMs: { ...integer, description: 'Longest time for which this node stood still.' },
        timesAway: { ...integer, description: 'How often it took itself for away since its start.' },
      }),
      description: 'Delays of the last ten minutes; only in the synchronous fault model.',
    },
  },
  { optional: ['reason', 'reasonCode', 'membership', 'allows', 'synchrony'] },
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
