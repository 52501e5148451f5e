// Checks a message before it is signed, sealed, stored or sent, and converts it to JSON. A message that would go out
// other than meant is an error. A column of the program's own gets a warning, because programs pass their rows.
// python/diseq/_sending/mistakes.py has the rules that apply to Python, whose messages cannot have other fields.
import { sha256Hex } from '#crypto'
import {
  bytesToHex,
  decodeEnvelope,
  encodeMessage,
  fromBase64,
  isBytes,
  sealedKindOf,
  toBase64,
} from '../../core/codec/index.ts'
import type { Message, MessageId } from '../../core/types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { editDistance } from '../../util/spelling.ts'
import { warnOnce } from '../../util/warn-once.ts'
import type { OutgoingMessage } from './replies.ts'
import { writeJson } from './write-json.ts'

/** A message as programs pass it. */
type Row = OutgoingMessage & Readonly<Record<string, unknown>>

const fields = ['data', 'namespace', 'timestamp', 'expiresAt']

/** The fields, and the columns that `checkMessage` reads. */
const copiedNames = [...fields, 'id', 'opensAt']

const encoder = new TextEncoder()

/** What other messaging systems call these fields. */
const synonyms = new Map([
  ['topic', 'namespace'],
  ['subject', 'namespace'],
  ['channel', 'namespace'],
  ['nonce', 'timestamp'],
  ['expiry', 'expiresAt'],
  ['expiration', 'expiresAt'],
])

/** The tag of a signed message's envelope, as it looks in base64 and in hex. */
const encodedTag = /^(?:DmRpc2VxLzEvc2lnbmVk|(?:0x|\\x)?0[eE]64697365712[fF]312[fF]7369676[eE]6564)/

const restore = 'store it with messageToText, and read it with messageFromText'

/** A Celestia namespace in hex, as its 29 bytes, its 28-byte id or that id's last ten bytes; or in base64. */
const blobNamespace = /^(?:0[xX])?(?:0{36}|0{38})?[\da-fA-F]{20}$|^A{25}[\da-zA-Z+/]{14}=$/

/** The ids of signed messages, by their data, if their field `id` is the program's own. */
const realIds = new WeakMap<Uint8Array, MessageId | undefined>()

/** @param options those of the call, where a program may have put `opensAt` too.
 *  @throws TypeError, RangeError */
export function checkMessage(message: OutgoingMessage, options?: object): void {
  const row = message as Row
  const { data, namespace, timestamp, expiresAt } = row
  if (!isBytes(data)) throw missingBytes(row)
  // JSON would encode these as null, which a node reads as 0.
  if (typeof timestamp === 'number' && !Number.isFinite(timestamp))
    throw new RangeError(`timestamp: expected an integer below 2³², got ${timestamp}`)
  if (Number.isNaN(expiresAt)) throw new RangeError('expiresAt: expected a height, got NaN')
  if ((row.opensAt ?? (options as Row | undefined)?.opensAt ?? null) !== null && !isSealed(data))
    throw new TypeError(
      'opensAt: the message is not sealed, so anybody could read it at once; encrypt it with seal, from "diseq/sealed"',
    )
  const hasItsId = checkSigned(row)
  for (const name in row)
    if (!fields.includes(name) && name !== 'opensAt' && !(name === 'id' && hasItsId)) checkField(row, name)
  if (blobNamespace.test(namespace ?? '')) checkBlobNamespace(namespace as string)
}

/** Checks a message that goes out as it is, and not as the content of another. Nodes accept a damaged signed message, but
 *  readers skip it. @returns whether it is signed. @throws as `checkMessage` */
export function checkOutgoing(message: OutgoingMessage): boolean {
  checkMessage(message)
  const isSigned = decodeEnvelope(message.data) !== undefined
  if (isSigned && !Number.isFinite(message.expiresAt))
    throw new RangeError(
      `expiresAt: the signed message has lost it, so readers would skip the message; ${restore}`,
    )
  if (!isSigned && isEncodedEnvelope(message.data))
    throw new RangeError(
      `data: the signed message is still encoded as text, so readers would skip it; ${restore}`,
    )
  return isSigned
}

/** Use it instead of spreading a program's message, which would drop the fields that are getters, as in an ORM's rows.
 *  It leaves out a field that is null, which a node reads as missing. */
export function copyOf<T extends object>(message: T): T {
  const copy = { ...message } as Record<string, unknown>
  for (const name of copiedNames) {
    const value = (message as Record<string, unknown>)[name]
    if (value === null && fields.includes(name)) delete copy[name]
    else if (value !== undefined) copy[name] = value
  }
  return copy as T
}

/** A copy with bytes of its own, so that the program may reuse its message and buffer while the copy waits to be sent. */
export function snapshotOf(message: OutgoingMessage): OutgoingMessage {
  const { data } = message
  if (!isBytes(data)) return message
  const copy = Object.assign(copyOf(message), { data: new Uint8Array(data) })
  if (realIds.has(data)) realIds.set(copy.data, realIds.get(data))
  return copy
}

/** Encodes text as UTF-8. @throws TypeError for text that UTF-8 cannot represent. */
export function dataOf(data: string | Uint8Array): Uint8Array {
  if (typeof data !== 'string') return data
  if (!data.isWellFormed()) throw new TypeError('data: the text has an unpaired surrogate')
  return encoder.encode(data)
}

/** A message whose `data` is bytes, from one with text or `json`. It leaves other data for `checkMessage` to refuse.
 *  @throws TypeError, RangeError */
export function withBytes(message: { readonly data?: unknown; readonly json?: unknown }): OutgoingMessage {
  const { data } = message
  if (data !== undefined && data !== null) {
    // A consumer's entry can be forwarded: its `json` is only a view of its data, and is not enumerable.
    if (Object.prototype.propertyIsEnumerable.call(message, 'json') && (message.json ?? null) !== null)
      throw new TypeError('message: it has both data and json; remove the one that is not meant to be sent')
    if (typeof data !== 'string') return message as OutgoingMessage
    return Object.assign(copyOf(message), { data: dataOf(data) })
  }
  const { json } = message
  if (json === undefined) return message as OutgoingMessage
  const { json: _, ...others } = copyOf(message)
  return { ...others, data: encoder.encode(writeJson(json)) }
}

/** Applies `convert` to each message, and adds `index` to the error of the one that fails. */
export function mapMessages<T, R>(messages: readonly T[], convert: (message: T, index: number) => R): R[] {
  return Array.from(messages, (message, index) => {
    try {
      return convert(message, index)
    } catch (error) {
      throw Object.assign(error as Error, { index })
    }
  })
}

/** Whether this is the data of a sealed message, signed or not. It verifies no signature. */
export function isSealed(data: Uint8Array): boolean {
  return sealedKindOf(decodeEnvelope(data)?.content ?? data) === 'sealed'
}

/** Call it for a message that has just been signed. A field `id` that it has kept from the program's row may look like a
 *  message id, and must not count as a sign that the message has changed. */
export function noteSigned(message: OutgoingMessage): void {
  if (claimedIdOf(message as Row) !== undefined) realIds.set(message.data, idOf(message))
}

/** The id that a node gives the message's JSON. Undefined for an invalid message, which the node will explain. */
export function idOf({ data, namespace, timestamp, expiresAt }: OutgoingMessage): MessageId | undefined {
  // JSON has null for Infinity, and a node reads null as a missing field.
  const sent = {
    data,
    timestamp: timestamp ?? 0,
    namespace: namespace ?? undefined,
    expiresAt: expiresAt === Infinity || expiresAt === -Infinity ? undefined : (expiresAt ?? undefined),
  }
  try {
    return sha256Hex(encodeMessage(sent as Message)) as string as MessageId
  } catch {
    return undefined
  }
}

/** Converts a message to the API's JSON form. */
export function messageToJson({ data, namespace, timestamp, expiresAt }: OutgoingMessage): object {
  return { data: toBase64(data), namespace, timestamp, expiresAt }
}

/** Names the likely mistake behind a message whose `data` is not bytes. */
function missingBytes({ data, json, then }: Readonly<Record<string, unknown>>): TypeError {
  if (typeof then === 'function')
    return new TypeError('message: got a promise; await the call that makes the message, such as sign')
  const type = Object.prototype.toString.call(data)
  const sentence = `data: expected a Uint8Array, got ${type}`
  if (type === '[object Object]' || type === '[object Array]')
    return new TypeError(`${sentence}; to send a value as JSON, pass it as json instead of data`)
  if (json !== undefined) return new TypeError(`${sentence}; only the methods of a connection take json`)
  return new TypeError(data === undefined ? `${sentence}; a message needs data or json` : sentence)
}

function claimedIdOf({ id }: Row): string | undefined {
  return typeof id === 'string' && /^[\da-f]{64}$/i.test(id) ? id.toLowerCase() : undefined
}

/** Looks for a signed message that has changed since it was signed, which nodes accept and readers skip. The id covers
 *  all that the signature does, and is much cheaper to check.
 *  @returns whether the field `id` is the message's id. @throws RangeError */
function checkSigned(row: Row): boolean {
  const { data } = row
  const claimed = claimedIdOf(row)
  if (claimed === undefined) return false
  const id = idOf(row)
  if (id === claimed) return true
  const isSigned = decodeEnvelope(data) !== undefined
  const isText = !isSigned && isEncodedEnvelope(data)
  if (!isSigned && !isText) return false
  if (id === undefined || id !== realIds.get(data)) {
    const cause = isText ? 'its data is still encoded as text' : 'a field has changed or is missing'
    throw new RangeError(`id: the signed message no longer matches it, because ${cause}; ${restore}`)
  }
  return false
}

function isEncodedEnvelope(data: Uint8Array): boolean {
  // Most data fails at its first byte, which saves decoding it.
  const mayMatch = 'D0\\'.includes(String.fromCharCode(data[0] ?? 0))
  return mayMatch && encodedTag.test(String.fromCharCode(...data.subarray(0, 32)))
}

/** The field that each other name may be meant for, or null. Later rows then cost no search for a similar name. */
const meanings = new BoundedMap<string, string | null>(1_000)

/** @throws TypeError if the name is a near miss of a field that the message lacks. */
function checkField(row: Row, name: string): void {
  if ((row[name] ?? undefined) === undefined) return
  if (!meanings.has(name)) {
    meanings.set(
      name,
      synonyms.get(name) ?? [...fields, 'opensAt'].find((field) => isNearMiss(name, field)) ?? null,
    )
  }
  const meant = meanings.get(name)
  const sentence = `a message has no field ${JSON.stringify(name)}`
  if (meant === 'opensAt' && !isSealed(row.data))
    throw new TypeError(`${sentence}; to encrypt a message until a time, use seal, from "diseq/sealed"`)
  if (meant && meant !== 'opensAt' && row[meant] === undefined)
    throw new TypeError(`${sentence}; rename it to ${meant}, or remove it if it is not meant to be sent`)
  warnOnce(`${sentence}, so that is not sent`)
}

/** Whether a name differs from a field's only in case, separators, or a typo. */
function isNearMiss(name: string, field: string): boolean {
  const plain = name.toLowerCase().replace(/[-_ ]/g, '')
  return editDistance(plain, field.toLowerCase()) <= (field.length >= 9 ? 2 : field.length >= 5 ? 1 : 0)
}

/** @throws RangeError for a Celestia namespace that is not written as rollups read it. */
function checkBlobNamespace(namespace: string): void {
  const hex = namespace.endsWith('=') ? bytesToHex(fromBase64(namespace)) : namespace.toLowerCase()
  const right = `0x${hex.slice(-20).padStart(58, '0')}`
  if (namespace === right) return
  const sentence = `messages in the namespace ${namespace} are not blobs; if a rollup is to read them, write it as ${right}`
  // Twenty digits alone may as well be an order's number.
  if (namespace.length > 20) throw new RangeError(sentence)
  warnOnce(sentence, 'blob namespace')
}
