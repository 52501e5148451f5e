// The header that `Replica.submit` puts before a request's content (docs/reference/replica-formats.md).
import { ByteWriter } from './writer.ts'

const tag = new TextEncoder().encode('\x0fdiseq/1/request')
const contentAt = tag.length + 32

interface KeyedContent {
  /** The SHA-256 of the request key. */
  readonly keyHash: Uint8Array
  readonly content: Uint8Array
}

export function encodeKeyedContent({ keyHash, content }: KeyedContent): Uint8Array {
  return new ByteWriter().raw(tag).raw(keyHash).raw(content).finish()
}

/** Undefined if there is no header. Only validly signed content has one, and a second one is part of the content. */
export function decodeKeyedContent(signed: Uint8Array): KeyedContent | undefined {
  if (signed.length < contentAt || !tag.every((byte, at) => signed[at] === byte)) return undefined
  return { keyHash: signed.subarray(tag.length, contentAt), content: signed.subarray(contentAt) }
}
