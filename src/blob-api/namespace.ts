// Namespaces of 29 bytes, and DISEQ's namespace for each: the bytes in hex after `0x`, as rollups print them. So messages
// that anyone sends to that namespace by other ways are blobs too.
import { bytesToHex } from '../codec/index.ts'
import { namespaceBytes } from './commitment.ts'
import { wrongParams } from './errors.ts'
import { bytesOf } from './params.ts'

/** Version and id of a namespace. @throws RpcError unless blobs can be in it. */
export function namespaceOf(value: unknown, at: string): Uint8Array {
  const bytes = bytesOf(value, at)
  if (bytes.length !== namespaceBytes)
    throw wrongParams(`${at}: expected a namespace of ${namespaceBytes} bytes, got ${bytes.length}`)
  if (bytes[0] !== 0 || bytes.subarray(1, 19).some((byte) => byte !== 0))
    throw wrongParams(`${at}: a namespace must have version 0, and its id must start with 18 zero bytes`)
  // Celestia keeps these for itself, and its clients refuse them.
  if (bytes.subarray(19, 28).every((byte) => byte === 0))
    throw wrongParams(`${at}: invalid data namespace: ids up to 0xff are reserved`)
  return bytes
}

export function messageNamespaceOf(namespace: Uint8Array): string {
  return `0x${bytesToHex(namespace)}`
}
