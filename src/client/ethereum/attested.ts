// Builds the calldata that proves final messages, blocks and ranges to Ethereum contracts. The contract verifies
// everything, so neither this code nor the nodes need to be trusted.
import {
  type AttestationsReply,
  type Cancellable,
  Client,
  type ClientOptions,
  fromBase64,
  type RangeAttestationsReply,
} from '../index.ts'
import {
  bytesToHex,
  decodeHeader,
  decodeRange,
  hexToBytes,
  type NamespaceRange,
  powerOfAttesters,
} from '../../core/codec/index.ts'
import { statementHash } from '../../core/crypto/portable/ethereum.ts'
import { sha256 } from '../../core/crypto/portable/index.ts'
import type { FinalityProofJson } from '../../proofs/index.ts'
import { type BytesLike, type Height, toHeight, toPlainHex } from './arguments.ts'
import { encodeCall } from './calldata.ts'
import { badReply, fewestOf, givenList, joinSignatures, sentValue, validOf } from './replies.ts'

export interface AttestedOptions extends ClientOptions, Cancellable {
  /** The contract's `attesters()`. If given, the call has the fewest signatures that this list requires, and `power`
   *  and `threshold` refer to it. Otherwise the call has all signatures, and they refer to the latest validator set. An
   *  invalid list throws a RangeError. */
  readonly list?: BytesLike | undefined
}

/** The contract rejects the call if `power` is below `threshold`. */
export interface AttestedCall {
  /** The calldata. */
  readonly data: Uint8Array
  readonly signatures: Uint8Array
  /** Indexes of the validators whose signatures are included, and their total voting power. */
  readonly validators: readonly number[]
  readonly power: number
  readonly threshold: number
  /** Validators that responded without a valid signature. */
  readonly declined: readonly number[]
  /** Validators that did not respond. */
  readonly silent: readonly number[]
}

/** A call to `record`. */
export interface AttestedBlock extends AttestedCall {
  readonly height: number
  readonly header: Uint8Array
}

/** A call to `finalMessage`. */
export interface AttestedMessage extends AttestedBlock {
  readonly message: Uint8Array
  readonly index: number
  readonly path: readonly Uint8Array[]
}

/** A call to the inbox's `accept`. `finalBatch` takes the same `range` and `signatures`. */
export interface AttestedBatch extends AttestedCall, NamespaceRange {
  readonly range: Uint8Array
}

/** Undefined if the block is not final. */
export async function attestedBlock({
  height: given,
  list,
  signal,
  ...options
}: AttestedOptions & { readonly height: Height }): Promise<AttestedBlock | undefined> {
  const height = toHeight('height', given)
  const client = new Client(options)
  const reply = await client.attestations(height, { signal })
  if (reply === undefined) return undefined
  const header = fromBase64(reply.header)
  if (sentValue(options, 'header', decodeHeader(header)).height !== height)
    throw badReply(options, 'another block')
  const { genesisHash } = await client.status({ signal })
  const signed = counted(reply, statementHash('block', genesisHash, sha256(header)), list)
  return { data: encodeCall('record(bytes,bytes)', header, signed.signatures), height, header, ...signed }
}

/** Undefined if the message is not final.
 *  @param isRecorded the contract has recorded its block, so no signatures are requested and the threshold is 0. */
export async function attestedMessage({
  id: given,
  isRecorded = false,
  list,
  signal,
  ...options
}: AttestedOptions & { readonly id: string; readonly isRecorded?: boolean }): Promise<
  AttestedMessage | undefined
> {
  const id = toPlainHex(given)
  const proof = (await new Client({ ...options, withSets: false }).proof(id, { signal })) as
    | FinalityProofJson
    | undefined
  if (proof === undefined) return undefined
  const [header, message] = [fromBase64(proof.header), fromBase64(proof.message)]
  if (bytesToHex(sha256(message)) !== id) throw badReply(options, 'another message')
  const { height } = sentValue(options, 'header', decodeHeader(header))
  const signed = isRecorded ? unsigned : await attestedBlock({ ...options, height, list, signal })
  if (signed === undefined) return undefined
  const { index } = proof
  const path = proof.path.map(hexToBytes)
  const name = 'finalMessage(bytes,bytes,uint32,bytes32[],bytes)'
  const data = encodeCall(name, header, message, index, { words: path }, signed.signatures)
  return { ...signed, data, height, header, message, index, path }
}

/** A long range if enough validators sign it, and otherwise a short one. It may end before `to`; continue after the
 *  result's `to`. Undefined if block `from` is not final. */
export async function attestedBatch({
  namespace,
  from: first,
  to: last,
  list,
  signal,
  ...options
}: AttestedOptions & {
  readonly namespace: string
  readonly from: Height
  readonly to?: Height | undefined
}): Promise<AttestedBatch | undefined> {
  const from = toHeight('from', first)
  const to = last === undefined ? undefined : toHeight('to', last)
  const client = new Client(options)
  const ask = async (isLong: boolean): Promise<AttestedBatch | undefined> => {
    const reply = await client.rangeAttestations(namespace, { from, to, isLong, signal })
    if (reply === undefined) return undefined
    const range = fromBase64(reply.range)
    const facts = sentValue(options, 'range', decodeRange(range))
    if (facts.namespace !== namespace || facts.from !== from || facts.to > (to ?? facts.to))
      throw badReply(options, 'another range')
    const { genesisHash } = await client.status({ signal })
    const signed = counted(reply, statementHash('batch', genesisHash, range), list)
    return { data: encodeCall('accept(bytes,bytes)', range, signed.signatures), ...facts, range, ...signed }
  }
  // The client falls back, not the node, which neither verifies the signatures nor knows the contract's list.
  const long = await ask(true)
  if (long === undefined || long.power >= long.threshold) return long
  return ask(false)
}

type Counted = Omit<AttestedCall, 'data'>

const unsigned: Counted = {
  signatures: new Uint8Array(0),
  validators: [],
  power: 0,
  threshold: 0,
  declined: [],
  silent: [],
}

function counted(
  reply: AttestationsReply | RangeAttestationsReply,
  statement: Uint8Array,
  list: BytesLike | undefined,
): Counted {
  const valid = validOf(reply.attestations, statement)
  const wrong = reply.attestations.filter((each) => !valid.includes(each))
  const trusted = list ? givenList(list) : undefined
  const signed = trusted === undefined ? valid : fewestOf(trusted, valid)
  return {
    signatures: joinSignatures(signed),
    validators: signed.map(({ validator }) => validator).sort((a, b) => a - b),
    power: powerOfAttesters(signed),
    threshold: (trusted ?? reply).threshold,
    declined: [...reply.declined, ...wrong.map(({ validator }) => validator)].sort((a, b) => a - b),
    silent: reply.silent,
  }
}
