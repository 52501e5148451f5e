// Patches gossipsub to check an envelope's structure before decoding it, and to report the sender of a malformed one.
//
// The library limits the length of each list, but not the work: it decodes a singular field as often as it occurs, each
// time with new lists, and allocates for an empty id of two bytes. It also ignores the wire types of known fields, and lets
// a field overrun its parent. This check refuses both, so that the decoder sees the same fields.

/** The fields of a protobuf message, by number. A number stands for that many bytes. */
interface Shape {
  readonly [field: number]: { readonly type: 'varint' | 'bytes' | number | Shape; readonly isList?: true }
}

const varint = { type: 'varint' } as const
const bytes = { type: 'bytes' } as const
const listOf = (type: number | Shape) => ({ type, isList: true }) as const
const ids = listOf(32)

const subscription = { 1: varint, 2: bytes }
const message = { 1: bytes, 2: bytes, 3: bytes, 4: bytes, 5: bytes, 6: bytes }
const prune = { 1: bytes, 2: listOf({ 1: bytes, 2: bytes }), 3: varint }
/** IHAVE, IWANT, GRAFT, PRUNE and IDONTWANT. */
const control = {
  1: listOf({ 1: bytes, 2: ids }),
  2: listOf({ 1: ids }),
  3: listOf({ 1: bytes }),
  4: listOf(prune),
  5: listOf({ 1: ids }),
}
const envelope: Shape = { 1: listOf(subscription), 2: listOf(message), 3: { type: control } }

const wireTypes = { varint: 0, sized: 2 } as const
/** At all depths, including unknown ones. The largest envelope has room for fewer ids. */
const fieldsMax = 2 ** 17

class Scan {
  readonly #data: Uint8Array
  #at = 0
  #fieldsLeft = fieldsMax

  constructor(data: Uint8Array) {
    this.#data = data
  }

  /** Whether the bytes up to `end` are one such message. Unknown fields are skipped, for later versions of gossipsub. */
  isMessage(shape: Shape, end: number): boolean {
    let seen = 0
    while (this.#at < end) {
      const tag = this.#varint()
      const field = shape[tag >>> 3]
      const bit = field === undefined || field.isList ? 0 : 1 << (tag >>> 3)
      if (--this.#fieldsLeft < 0 || (seen & bit) !== 0 || !this.#isValue(tag & 7, field?.type, end))
        return false
      seen |= bit
    }
    return this.#at === end
  }

  #isValue(wireType: number, type: Shape[number]['type'] | undefined, parentEnd: number): boolean {
    const value = this.#varint()
    if (wireType === wireTypes.varint) return type === undefined || type === 'varint'
    const end = this.#at + value
    if (wireType !== wireTypes.sized || type === 'varint' || end > parentEnd) return false
    if (typeof type === 'object') return this.isMessage(type, end)
    this.#at = end
    return typeof type !== 'number' || type === value
  }

  /** One of more than four bytes moves past the end of the data. */
  #varint(): number {
    for (let value = 0, shift = 0; shift < 28; shift += 7) {
      const byte = this.#data[this.#at++] ?? 0
      value |= (byte & 127) << shift
      if (byte < 128) return value
    }
    this.#at = this.#data.length + 1
    return 0
  }
}

/** Private members of gossipsub. It calls the second with the result of the first. */
interface Receiving {
  decodeRpc(data: Uint8Array): object
  handleReceivedRpc(from: object, rpc: object): Promise<void>
}

const malformed = { subscriptions: [], messages: [] }

/** @throws if this version of gossipsub lacks the methods. */
export function checkEnvelopes(pubsub: object, onMalformed: (peer: string) => void): void {
  if (!isReceiving(pubsub))
    throw new Error('gossipsub has no method decodeRpc or handleReceivedRpc: see strict-envelopes.ts')
  const [decode, handle] = [pubsub.decodeRpc.bind(pubsub), pubsub.handleReceivedRpc.bind(pubsub)]
  pubsub.decodeRpc = (data) => {
    try {
      return new Scan(data).isMessage(envelope, data.length) ? decode(data) : malformed
    } catch {
      // A list is too long.
      return malformed
    }
  }
  pubsub.handleReceivedRpc = (from, rpc) =>
    rpc === malformed ? Promise.resolve(onMalformed(String(from))) : handle(from, rpc)
}

function isReceiving(pubsub: object): pubsub is Receiving {
  return 'decodeRpc' in pubsub && 'handleReceivedRpc' in pubsub
}
