// Constructor arguments for deploying `OrderedInbox`.
import { hexToBytes, maxNamespaceBytes } from '../../core/codec/index.ts'
import { type Height, toHeight, toPlainHex } from './arguments.ts'
import { encodeValues } from './calldata.ts'

/** Append these bytes to the contract's bytecode in the deployment transaction.
 *  @param lightClient the address of a `DiseqLightClient`. @param from the rollup's first block.
 *  @throws RangeError for an invalid address or namespace. */
export function inboxConstructorData({
  lightClient,
  namespace,
  from,
}: {
  readonly lightClient: string
  readonly namespace: string
  readonly from: Height
}): Uint8Array {
  const name = new TextEncoder().encode(namespace)
  if (!/^0x[0-9a-f]{40}$/i.test(lightClient)) throw new RangeError('an address must be 0x and 40 hex digits')
  if (name.length === 0 || name.length > maxNamespaceBytes)
    throw new RangeError(`a namespace must be 1 to ${maxNamespaceBytes} bytes of UTF-8`)
  return encodeValues(
    { word: hexToBytes(toPlainHex(lightClient).padStart(64, '0')) },
    name,
    toHeight('from', from),
  )
}
