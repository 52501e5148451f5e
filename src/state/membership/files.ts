// The files that operators exchange to change the validator set: the change request, approvals and readiness
// confirmations. Each operator signs on their own machine, in any order.
import { isDeepStrictEqual } from 'node:util'
import {
  bytesToHex,
  decodeSetChange,
  decodeSetRequest,
  encodeSetRequest,
  hexToBytes,
  isHexOf,
} from '../../core/codec/index.ts'
import { sha256Hex } from '../../core/crypto/native/index.ts'
import { HomeError } from '../home/home-error.ts'
import { wrongKindOf } from '../home/sent-json.ts'
import { isJson, originalJson } from '../../util/json.ts'
import { plainHex } from '../home/text.ts'
import type { Hash, SetApproval, SetReady, SetRequest } from '../../core/types/index.ts'

const requestType = 'diseq/1/set-request'
const approvalType = 'diseq/1/set-approval'
const readyType = 'diseq/1/set-ready'

/** A parsed change request file. */
export interface RequestFile {
  readonly genesisHash: Hash
  readonly request: SetRequest
  readonly bytes: Uint8Array
  /** SHA-256 of the bytes, which identifies the request in signature files. */
  readonly hash: Hash
}

export type SignatureFile =
  | { readonly kind: 'approval'; readonly requestHash: Hash; readonly approval: SetApproval }
  | { readonly kind: 'ready'; readonly requestHash: Hash; readonly ready: SetReady }

export function requestFileOf(genesisHash: Hash, request: SetRequest): RequestFile {
  const bytes = encodeSetRequest(request)
  return { genesisHash, request, bytes, hash: sha256Hex(bytes) }
}

/** Decodes the request that a node lists with its signatures, in base64; undefined if it is malformed. */
export function decodeRequestOf(genesisHash: Hash, base64: string): RequestFile | undefined {
  const change = decodeSetChange(new Uint8Array(Buffer.from(base64, 'base64')))
  return change.ok ? requestFileOf(genesisHash, change.value.request) : undefined
}

export function requestToJson({ genesisHash, bytes }: RequestFile): string {
  const request = Buffer.from(bytes).toString('base64')
  return JSON.stringify({ type: requestType, genesis: genesisHash, request }, null, 2)
}

export function signatureToJson(file: SignatureFile): string {
  const { signature, ...named } = file.kind === 'approval' ? file.approval : file.ready
  const type = file.kind === 'approval' ? approvalType : readyType
  const fields = { type, request: file.requestHash, ...named, signature: bytesToHex(signature) }
  return JSON.stringify(fields, null, 2)
}

/** Parses a change request file, even if an email client reformatted it.
 *  @param source the file, for errors. @throws HomeError 'wrong-file'. */
export function readRequestFile(text: string, source: string): RequestFile {
  const wrongKind = wrongKindOf(text, 'set-request')
  if (wrongKind !== undefined) throw wrongFile(source, wrongKind)
  const [value, ...others] = objectsIn(text, [requestType])
  if (value === undefined && text.includes(requestType))
    throw wrongFile(source, 'the change request is cut off or damaged; ask for it again')
  if (others.some((other) => !isDeepStrictEqual(other, value)))
    throw wrongFile(source, 'the file has several change requests; keep only the one that is meant')
  const fields = value as { genesis?: unknown; request?: unknown }
  const isRequest = typeOf(value) === requestType && typeof fields.request === 'string'
  if (!isRequest || !isHexOf(normalizedHex(fields.genesis), 32))
    throw wrongFile(source, 'expected a change request from "diseq validators propose"')
  const bytes = new Uint8Array(Buffer.from(String(fields.request), 'base64'))
  const request = decodeSetRequest(bytes)
  if (!request.ok)
    throw wrongFile(source, `the request is corrupted or from a newer release: ${request.reason}`)
  return {
    genesisHash: normalizedHex(fields.genesis) as Hash,
    request: request.value,
    bytes,
    hash: sha256Hex(bytes),
  }
}

/** Parses a signature file; undefined for other kinds of file, which a `*.json` glob may also match.
 *  @throws HomeError 'wrong-file' if it is damaged. */
export function readSignatureFile(text: string, source: string): SignatureFile | undefined {
  const [value] = objectsIn(text, [approvalType, readyType])
  if (value === undefined) return undefined
  const type = typeOf(value)
  const fields = value as Readonly<Record<string, unknown>>
  const numberOf = (name: string) => {
    const number = fields[name]
    if (typeof number === 'number' && Number.isSafeInteger(number) && number >= 0) return number
    throw wrongFile(source, `${name}: expected a number; ask for the file again`)
  }
  const hexOf = (name: string, sizeBytes: number) => {
    const hex = normalizedHex(fields[name])
    if (isHexOf(hex, sizeBytes)) return hex
    throw wrongFile(source, `${name}: expected ${2 * sizeBytes} hex digits; ask for the file again`)
  }
  const requestHash = hexOf('request', 32) as Hash
  const signed = { validator: numberOf('validator'), signature: hexToBytes(hexOf('signature', 64)) }
  if (type === approvalType) return { kind: 'approval', requestHash, approval: signed }
  const tip = { time: numberOf('time'), height: numberOf('height') }
  const blockId = hexOf('blockId', 32) as SetReady['blockId']
  return { kind: 'ready', requestHash, ready: { ...signed, ...tip, blockId } }
}

/** Whether a file that `readSignatureFile` skips may be a damaged signature, rather than an unrelated file that a glob matched. */
export function isDamagedFile(text: string): boolean {
  if (objectsIn(text, [approvalType, readyType]).length > 0) return false
  const value = tryParseJson(text)
  // If a signature is truncated, a quoted request may be the only complete object, so look for the signature's type.
  if (text.includes(approvalType) || text.includes(readyType)) return true
  if (typeof value !== 'object' || value === null) return true
  return 'request' in value && ![requestType, approvalType, readyType].includes(String(typeOf(value)))
}

/** Finds the JSON objects of these types in a text, such as an email. Unquoted ones come first, because a reply may quote
 *  the request or someone else's signature. A search for braces is enough, because these objects are never nested. */
function objectsIn(text: string, types: readonly string[]): unknown[] {
  const isQuoted = (part: string) => Number(/^[>|]/m.test(part))
  const parts = isJson(text) ? [text] : [...(text.match(/\{[^{}]*\}/g) ?? [])]
  return parts
    .sort((a, b) => isQuoted(a) - isQuoted(b))
    .map(tryParseJson)
    .filter((value) => types.includes(String(typeOf(value))))
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(originalJson(text))
  } catch {
    // The caller reports which kind of file it expected.
    return undefined
  }
}

function typeOf(value: unknown): unknown {
  return typeof value === 'object' && value !== null ? (value as { type?: unknown }).type : undefined
}

function normalizedHex(value: unknown): unknown {
  return typeof value === 'string' ? plainHex(value) : value
}

function wrongFile(source: string, why: string): HomeError {
  return new HomeError('wrong-file', `${source}: ${why}`)
}
