// The entries of the submission log: messages that this node has acknowledged, and that are in no saved batch yet
// (protocol O6).
import { ByteWriter, decodeAll, readMessages, writeMessages } from '../../core/codec/index.ts'
import { sha256OfAll } from '../../core/crypto/native/index.ts'
import type { ProtocolLimits, SequencedMessage, TimeMs } from '../../core/types/index.ts'
import { putChecksummed, stripChecksum } from './checksummed.ts'
import { corrupted } from './errors.ts'
import type { WriteOperation } from './key-value.ts'
import { logEntryKey, numberOfKey } from './keys.ts'

/** The messages that one write acknowledges. */
export interface LogEntry {
  /** Orders the entries. See `nextLogNumber`. */
  readonly number: number
  readonly receivedAt: TimeMs
  readonly messages: readonly SequencedMessage[]
}

/** Numbers follow the time in microseconds, so that entries rescued from a damaged database neither overwrite nor follow
 *  the entries of its replacement. */
export function nextLogNumber(previous: number, nowMs: TimeMs): number {
  return Math.max(previous + 1, nowMs * 1_000)
}

export function putLogEntry({ number, receivedAt, messages }: LogEntry): WriteOperation {
  const writer = new ByteWriter(1024).u64(receivedAt)
  writeMessages(
    writer,
    messages.map(({ message }) => message),
  )
  return putChecksummed(logEntryKey(number), writer.finish())
}

/** @throws StorageError `corrupted`. */
export function openLogEntry(key: Uint8Array, checksummed: Uint8Array, limits: ProtocolLimits): LogEntry {
  const decoded = decodeAll(stripChecksum('log entry', key, checksummed), (reader) => ({
    number: numberOfKey(key),
    receivedAt: reader.u64(),
    messages: readMessages(reader, limits, sha256OfAll),
  }))
  if (!decoded.ok) throw corrupted('log entry', decoded.reason)
  return decoded.value
}
