// The remote signer's wire format: newline-delimited JSON, with bytes in base64. Both ends belong to one operator, so
// a malformed line means that the wrong program is at the other end, and the connection is closed.
import type { Duplex } from 'node:stream'
import type { Gap, SigningHalt } from '../../state/storage/index.ts'
import { ByteCollector } from '../../util/byte-collector.ts'
import { toError } from '../../util/errors.ts'
import { isCount, type MethodName, type MethodCall, methods } from './methods.ts'

export const signerProtocol = 2

/** Maximum line length. The largest signed payload, a pool commitment, takes 60 KB. */
const lineMaxBytes = 4 * 1024 * 1024
const utf8 = new TextDecoder()

/** State of the signing record, the signer's persistent log for double-sign protection. Sent with every reply. */
export interface SignerState {
  readonly number: number
  readonly gap: Gap | undefined
  /** Undefined for a stale record, which nodes know by `isRecordOld`. */
  readonly halted: SigningHalt | undefined
  /** Nothing is signed at lower heights. */
  readonly firstHeight: number
  /** Highest height at which a vote or proposal was signed, for any of the validator's nodes. */
  readonly votedHeight: number
  /** Highest height at which a vote for a block was signed. */
  readonly blockVoteHeight: number
  /** Another of the validator's nodes is active, so the node that gets this reply is a standby. */
  readonly isBehindAnother: boolean
  /** The record is stale: a node's database knew of signatures made after the record's last one. */
  readonly isRecordOld: boolean
}

export interface Reply {
  readonly id: number
  readonly state?: SignerState
  readonly answer?: unknown
  /** A message for the node's operator. */
  readonly error?: string
}

/** Writes one value as a line. */
export function writeLine(stream: Duplex, value: unknown): void {
  if (stream.writable) stream.write(`${JSON.stringify(value, encodeBytes)}\n`)
}

/** Calls `onValue` with each parsed line. Closes the stream if a line is too long or not JSON, or if `onValue`
 *  throws. */
export function readLines(stream: Duplex, onValue: (value: unknown) => void): void {
  const unfinished = new ByteCollector()
  stream.on('data', (chunk: Buffer) => {
    const end = chunk.lastIndexOf(0x0a) + 1
    unfinished.add(chunk.subarray(0, end))
    const lines = end === 0 ? [] : utf8.decode(unfinished.take()).slice(0, -1).split('\n')
    unfinished.add(chunk.subarray(end))
    try {
      if (unfinished.length > lineMaxBytes) throw new SyntaxError('the line is too long')
      for (const line of lines) onValue(JSON.parse(line, decodeBytes))
    } catch (error) {
      stream.destroy(toError(error))
    }
  })
}

/** Parses a node's request.
 *  @throws TypeError if it is malformed. */
export function readMethodCall(value: unknown): { readonly id: number; readonly question: MethodCall } {
  const fields = value as Record<string, unknown> | null
  if (typeof fields !== 'object' || fields === null || !Number.isSafeInteger(fields.id))
    throw wrong('a question')
  const { ask, finalHeight = 0 } = fields
  if (!isCount(finalHeight)) throw wrong('a question')
  if (typeof ask !== 'string' || !Object.hasOwn(methods, ask) || !methods[ask as MethodName].isValid(fields))
    throw wrong('a question')
  return { id: Number(fields.id), question: fields as unknown as MethodCall }
}

/** Parses a signer's reply.
 *  @throws TypeError if it is malformed. */
export function readReply(value: unknown): Reply {
  const fields = value as Partial<Reply> | null
  if (typeof fields !== 'object' || fields === null || !Number.isSafeInteger(fields.id))
    throw wrong('a reply')
  return fields as Reply
}

function wrong(name: string): TypeError {
  return new TypeError(`the other end sent something that is not ${name} in this protocol`)
}

/** A `JSON.stringify` replacer that writes bytes as base64. `Buffer.toJSON` has already converted `value`, so the
 *  replacer inspects the original, `this[key]`. */
function encodeBytes(this: unknown, key: string, value: unknown): unknown {
  const original = (this as Record<string, unknown>)[key]
  return original instanceof Uint8Array ? { base64: Buffer.from(original).toString('base64') } : value
}

function decodeBytes(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !('base64' in value)) return value
  if (typeof value.base64 !== 'string') throw wrong('a message')
  return new Uint8Array(Buffer.from(value.base64, 'base64'))
}
