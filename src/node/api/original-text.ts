// Formats responses exactly as the original DISEQ did: Rust's Debug output for its structs, and JSON with bytes as
// arrays of decimal numbers. Its clients compare these strings, so they must not change by a single byte.
import { hexToBytes } from '../../core/codec/index.ts'
import type { Message, PublicKey } from '../../core/types/index.ts'
import { jsonPieces } from './pieces.ts'
import type { BlockView, SignedSubmission, StateRootView } from './ports.ts'

const decimals = Array.from({ length: 256 }, (_, byte) => String(byte))
const digitCounts = Uint8Array.from(decimals, ({ length }) => length)
/** Each byte's digits, a comma and at least one space. */
const itemBytes = 5
const items = Buffer.from(decimals.map((digits) => `${digits},`.padEnd(itemBytes)).join(''))

/** `[1, 2, 3]`, as Rust prints a `Vec<u8>`. */
export function debugBytes(bytes: Uint8Array): string {
  return decimalList(bytes, ', ')
}

/** `[1,2,3]` */
export function jsonBytes(bytes: Uint8Array): string {
  return decimalList(bytes, ',')
}

export function debugMessage(message: Pick<Message, 'data' | 'timestamp'>): string {
  return `Message { data: ${debugBytes(message.data)}, timestamp: ${message.timestamp} }`
}

export function jsonMessage(message: Pick<Message, 'data' | 'timestamp'>): string {
  return `{"data":${jsonBytes(message.data)},"timestamp":${message.timestamp}}`
}

export function debugSigned({ bytes, signature, validator }: SignedSubmission): string {
  const key = debugBytes(hexToBytes(validator))
  return `ConsensusCommitment { validator: ${key}, bytes: ${debugBytes(bytes)}, signature: ${debugBytes(signature)} }`
}

/** The body that `/commit` accepts. */
export function jsonSigned({ bytes, signature, validator }: SignedSubmission): string {
  const key = jsonBytes(hexToBytes(validator))
  return `{"bytes":${jsonBytes(bytes)},"signature":${jsonBytes(signature)},"validator":${key}}`
}

export function jsonStateRoot({ hash, left, right }: StateRootView): string {
  return `{"hash":${jsonBytesOrNull(hash)},"left":${jsonBytesOrNull(left)},"right":${jsonBytesOrNull(right)}}`
}

/** The original DISEQ's fields in their original order, then ours. `timestamp` is in seconds, as a u32. `votingKeys` is
 *  indexed by validator. */
export function* jsonBlock(view: BlockView, votingKeys: readonly PublicKey[]): Generator<string, void> {
  if (view.kind === 'genesis') {
    const timestamp = secondsOf(view.time)
    const original = `"height":0,"messages":[],"signature":[],"commitments":null,"timestamp":${timestamp}`
    yield `{${original},"id":"${view.id}","timeMs":${view.time}}`
    return
  }
  const { block, messages, finalization } = view
  const { header } = block
  const timestamp = secondsOf(header.time)
  const commitments = finalization.signatures.map(({ validator, signature }) => {
    const key = jsonBytes(hexToBytes(votingKeys[validator] ?? ''))
    return `{"signature":${jsonBytes(signature)},"validator":${key},"timestamp":${timestamp}}`
  })
  yield `{"height":${header.height},"messages":[`
  for (const [index, { message }] of messages.entries()) yield (index === 0 ? '' : ',') + jsonMessage(message)
  yield `],"signature":${jsonBytes(block.signature)},"commitments":[${commitments.join(',')}],"timestamp":${timestamp},`
  yield `"id":"${block.id}","timeMs":${header.time},"previousBlockId":"${header.previousBlockId}",`
  yield `"view":${header.view},"leader":${header.leader},"stateRoot":"${header.stateRoot}","messageIds":`
  yield* jsonPieces(messages.map(({ id }) => id))
  yield '}'
}

function jsonBytesOrNull(bytes: Uint8Array | null): string {
  return bytes === null ? 'null' : jsonBytes(bytes)
}

function secondsOf(timeMs: number): number {
  return Math.floor(timeMs / 1000)
}

/** Writes into one buffer, without a branch that depends on the data. A block's data is megabytes, and `join` takes many
 *  times as long. */
function decimalList(bytes: Uint8Array, separator: ',' | ', '): string {
  const text = Buffer.allocUnsafe(1 + itemBytes * bytes.length)
  let at = 1
  for (let index = 0; index < bytes.length; index += 1) {
    const byte = bytes[index] ?? 0
    // The next item overwrites what this one does not need.
    for (let part = 0; part < itemBytes; part += 1) text[at + part] = items[itemBytes * byte + part] ?? 0
    at += (digitCounts[byte] ?? 0) + separator.length
  }
  return `[${text.toString('latin1', 1, at - separator.length)}]`
}
