// Receipts: a node's signed promise that it has accepted messages. A receipt binds the node before they are final.
import { ByteWriter, hexToBytes } from '../core/codec/index.ts'
import { signingInput } from '../core/crypto/domain.ts'
import { isValidPublicKey } from '../core/crypto/portable/index.ts'
import type { Height, MessageId, PublicKey, TimeMs, ValidatorIndex } from '../core/types/index.ts'
import { verdictOn } from './carried-sets.ts'
import { proofTypes } from './formats.ts'
import { fieldsOf, hexOf, integerOf, listOf } from './json.ts'
import { ensure, type Verdict } from './refusals.ts'
import { newestOf, type Trust } from './trust.ts'

/** Maximum ids in a receipt, which covers one request. */
export const maxReceiptIds = 100_000

export interface ReceiptBody {
  readonly time: TimeMs
  /** The node's final height at the time. */
  readonly finalHeight: Height
  /** In submission order. */
  readonly ids: readonly MessageId[]
}

export interface ProvenReceipt extends ReceiptBody {
  readonly kind: 'receipt'
  readonly node: PublicKey
  /** Index of the validator that runs the node, if one does. */
  readonly validator: ValidatorIndex | undefined
}

/** The bytes that a receipt's signature covers (kind `receipt`). */
export function encodeReceiptBody({ time, finalHeight, ids }: ReceiptBody): Uint8Array {
  const writer = new ByteWriter(20 + 32 * ids.length).u64(time).u64(finalHeight).u32(ids.length)
  for (const id of ids) writer.hex(id, 32)
  return writer.finish()
}

/** Verifies that `receipt` (text or parsed) is signed by the node that it names. If `node` is given, it must be that
 *  node's key. */
export function verifyReceipt({
  trust,
  receipt,
  node,
}: {
  readonly trust: Trust
  readonly receipt: unknown
  readonly node?: string
}): Verdict<ProvenReceipt> {
  return verdictOn(trust, receipt, (known, value) => {
    const proven = readReceipt(known, value)
    ensure(node === undefined || node === proven.node, 'bad-node-key', 'it is from another node')
    return proven
  })
}

export function readReceipt(trust: Trust, value: unknown): ProvenReceipt {
  const names = ['type', 'node', 'time', 'finalHeight', 'ids', 'signature'] as const
  const fields = fieldsOf(value, names, 'the receipt')
  ensure(fields.type === proofTypes.receipt, 'other-type')
  const node = hexOf<PublicKey>(fields.node, 32, 'node')
  const time = integerOf(fields.time, Number.MAX_SAFE_INTEGER, 'time')
  const finalHeight = integerOf(fields.finalHeight, Number.MAX_SAFE_INTEGER, 'finalHeight')
  const ids = listOf(fields.ids, maxReceiptIds, 'ids').map((id, at) => hexOf<MessageId>(id, 32, `ids[${at}]`))
  const signature = hexToBytes(hexOf(fields.signature, 64, 'signature'))
  ensure(isValidPublicKey(node), 'bad-node-key')
  const bytes = encodeReceiptBody({ time, finalHeight, ids })
  const message = signingInput({ kind: 'receipt', genesisHash: trust.genesis.hash, bytes })
  ensure(trust.verifySignature({ publicKey: node, message, signature }), 'bad-signature')
  const index = newestOf(trust).set.validators.findIndex(({ nodeKey }) => nodeKey === node)
  return { kind: 'receipt', node, time, finalHeight, ids, validator: index === -1 ? undefined : index }
}
