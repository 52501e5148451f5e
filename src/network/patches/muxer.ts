// Patches Yamux to coalesce window updates. The library sends one for each frame that it reads, in its own packet.
// Each costs as much as a vote (an encryption, a system call and a wake-up at the other end), and they were half of
// the traffic between idle validators (measured). This file accumulates a connection's updates and sends them with its
// next frame, after five seconds, or when they reach a quarter of a stream's initial window, so that a sender never
// has to wait for them.
import type { MultiaddrConnection } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { negotiateLazily } from './lazy-negotiation.ts'

type YamuxOptions = NonNullable<Parameters<typeof yamux>[0]>
/** Bytes, or the library's list of them (`uint8arraylist`). */
type Frames = Uint8Array | { prepend(bytes: Uint8Array): void }

/** A sender's initial window is 256 KiB. */
export const heldBytesMax = 64 * 1024
export const holdMs = 5_000

// Header of a frame (yamux specification): version u8 · type u8 · flags u16 · stream u32 · length u32.
const headerBytes = 12
const windowUpdate = 1
const streamAt = 4
const lengthAt = 8

/** A private method of the library's muxer. */
interface SendingMuxer {
  send(frames: Frames): boolean
}

/** A Yamux factory with these options, for `createLibp2p`. */
export function quietYamux(options: YamuxOptions): ReturnType<typeof yamux> {
  const create = yamux(options)
  return () => {
    const factory = create()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection: MultiaddrConnection) => {
      const muxer = createStreamMuxer(connection)
      holdWindowUpdates(muxer)
      negotiateLazily(muxer)
      return muxer
    }
    return factory
  }
}

/** Patches a muxer to delay its window updates. @throws if this version of Yamux lacks the method. */
export function holdWindowUpdates(muxer: object): void {
  if (!isSending(muxer)) throw new Error('Yamux has no method send: see muxer.ts')
  const send = muxer.send.bind(muxer)
  /** Withheld credit by stream. Bounded by the muxer's stream limit. */
  const held = new Map<number, number>()
  let heldBytes = 0
  let timer: NodeJS.Timeout | undefined

  const take = (): Buffer => {
    clearTimeout(timer)
    timer = undefined
    heldBytes = 0
    const frames = [...held].map(([stream, credit]) => encodeUpdate(stream, credit))
    held.clear()
    return Buffer.concat(frames)
  }
  const flush = (): boolean => {
    try {
      return send(take())
    } catch {
      // The connection is closing, so the update is not needed.
      return false
    }
  }
  muxer.send = (frames) => {
    const update = decodeUpdate(frames)
    if (update === undefined) {
      if (held.size === 0) return send(frames)
      if (frames instanceof Uint8Array) return send(Buffer.concat([take(), frames]))
      frames.prepend(take())
      return send(frames)
    }
    held.set(update.stream, (held.get(update.stream) ?? 0) + update.credit)
    heldBytes += update.credit
    if (heldBytes >= heldBytesMax) return flush()
    timer ??= setTimeout(flush, holdMs).unref()
    return true
  }
}

function isSending(muxer: object): muxer is SendingMuxer {
  return 'send' in muxer && typeof muxer.send === 'function'
}

/** Decodes a window update without flags, which only adds credit; undefined for every other frame. */
function decodeUpdate(frames: Frames): { stream: number; credit: number } | undefined {
  if (!(frames instanceof Uint8Array) || frames.length !== headerBytes) return undefined
  const view = new DataView(frames.buffer, frames.byteOffset, headerBytes)
  if (view.getUint32(0) !== windowUpdate << 16) return undefined
  return { stream: view.getUint32(streamAt), credit: view.getUint32(lengthAt) }
}

function encodeUpdate(stream: number, credit: number): Uint8Array {
  const frame = new Uint8Array(headerBytes)
  const view = new DataView(frame.buffer)
  view.setUint32(0, windowUpdate << 16)
  view.setUint32(streamAt, stream)
  view.setUint32(lengthAt, credit)
  return frame
}
