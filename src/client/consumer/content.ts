// What every reader shows of a message: `consume`, the commands and the explorer.
// python/diseq/_verifier/content.py is its counterpart.
import { bytesToHex, decodeKeyedContent } from '../../core/codec/index.ts'

interface SignedContent {
  readonly content: Uint8Array
  /** In hex. */
  readonly requestKeyHash?: string
}

/** The blob API's name for a Celestia namespace of version 0. */
const blobNamespace = /^0x0{38}[0-9a-f]{20}$/

/** Takes one request header off the content of a validly signed message. */
export function withoutRequestHeader(signed: Uint8Array): SignedContent {
  const keyed = decodeKeyedContent(signed)
  return keyed ? { content: keyed.content, requestKeyHash: bytesToHex(keyed.keyHash) } : { content: signed }
}

/** The blob API leaves an empty message in place of a blob that it has split. Anybody can send an empty message too, and
 *  only the blob API can tell the two apart. */
export function mayBeSplitBlob(message: {
  readonly namespace?: string | undefined
  readonly data: Uint8Array
}): boolean {
  return message.data.length === 0 && blobNamespace.test(message.namespace ?? '')
}
