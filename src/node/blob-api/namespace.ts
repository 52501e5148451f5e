// Maps 29-byte Celestia namespaces to DISEQ namespaces: `0x` plus the bytes in hex, as rollups print them. Messages
// submitted to that namespace through any other API are therefore blobs too.
import { bytesToHex } from '../../core/codec/index.ts'
import { namespaceBytes } from './commitment.ts'
import { wrongParams } from './errors.ts'
import { bytesOf } from './params.ts'

/** Parses a namespace (version and id). @throws RpcError if it is not valid for blobs. */
export function namespaceOf(value: unknown, at: string): Uint8Array {
  const bytes = bytesOf(value, at)
  if (bytes.length !== namespaceBytes)
    throw wrongParams(`${at}: expected a namespace of ${namespaceBytes} bytes, got ${bytes.length}`)
  if (bytes[0] !== 0 || bytes.subarray(1, 19).some((byte) => byte !== 0))
    throw wrongParams(`${at}: a namespace must have version 0, and its id must start with 18 zero bytes`)
  // Celestia reserves these, and its clients reject them.
  if (bytes.subarray(19, 28).every((byte) => byte === 0))
    throw wrongParams(`${at}: invalid data namespace: ids up to 0xff are reserved`)
  return bytes
}

export function messageNamespaceOf(namespace: Uint8Array): string {
  return `0x${bytesToHex(namespace)}`
}
