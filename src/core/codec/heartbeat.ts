// A validator's heartbeat (protocol §4): states that one of its nodes was running at a given time and final height.
import type { Height, PublicKey, TimeMs } from '../types/index.ts'
import { signatureBytes } from './limits.ts'
import { type Decoded, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

export interface HeartbeatBody {
  readonly nodeKey: PublicKey
  readonly time: TimeMs
  readonly finalHeight: Height
}

type Heartbeat = HeartbeatBody & { readonly signature: Uint8Array }

const keyBytes = 32

/** The signed bytes, without the prefix of their kind `heartbeat`. */
export function encodeHeartbeatBody({ nodeKey, time, finalHeight }: HeartbeatBody): Uint8Array {
  return new ByteWriter().hex(nodeKey, keyBytes).u64(time).u64(finalHeight).finish()
}

export function encodeHeartbeat(heartbeat: Heartbeat): Uint8Array {
  return new ByteWriter().raw(encodeHeartbeatBody(heartbeat)).raw(heartbeat.signature).finish()
}

export function decodeHeartbeat(bytes: Uint8Array): Decoded<Heartbeat> {
  return decodeAll(bytes, (reader) => ({
    nodeKey: reader.hex<PublicKey>(keyBytes),
    time: reader.u64(),
    finalHeight: reader.u64(),
    signature: reader.raw(signatureBytes),
  }))
}
