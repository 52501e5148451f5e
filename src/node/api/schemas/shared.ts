// The named schemas that routes refer to. The same objects both validate and document input.
import { maxNamespaceBytes } from '../../../core/codec/index.ts'
import type { BlockMessage, Header, LogMessage, OrderReply, PoolReply } from '../../../core/types/index.ts'
import { problemCodes } from '../errors.ts'
import { type HeightSummary, notReadyCodes, phases } from '../ports.ts'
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
import { peer, signing, status, validator } from './status.ts'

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

const sequencedMessage = objectOf<BlockMessage>(
  { index: { ...u32, description: 'Zero-based index in the block.' }, id: hexHash, ...messageFields },
  { optional: ['namespace', 'expiresAt'] },
)

const blockTime = { ...timeMs, description: 'Time of its block, in milliseconds since the Unix epoch.' }

const logMessage = objectOf<LogMessage>(
  { height: integer, index: u32, id: hexHash, time: blockTime, ...messageFields },
  { optional: ['expiresAt'], description: 'A final message of a namespace, with its position.' },
)

const poolMessage = objectOf<PoolReply['messages'][number]>(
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

const header = objectOf<Header>({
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

const blockOrder = objectOf<OrderReply>({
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

const heightSummary = objectOf<HeightSummary>(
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
      description:
        'Messages that were accepted before the error: those of a streamed request, or of a group that was split.',
    }),
    firstHeight: { ...integer, description: "With code pruned: this node's first block." },
    minSince: { ...integer, description: 'If a resend is too old: the lowest since that this node accepts.' },
    nothingStored: {
      type: 'boolean',
      description: 'For pool-full: true if none of the messages was stored. Otherwise some may be.',
    },
    reasonCode: {
      type: 'string',
      enum: [...notReadyCodes, 'no-such-route'],
      description: 'Why the node is not ready, if that is the cause, or that a 404 concerns the route.',
    },
  },
  {
    optional: ['index', 'ids', 'firstHeight', 'minSince', 'nothingStored', 'reasonCode'],
    description: 'RFC 9457.',
  },
)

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
