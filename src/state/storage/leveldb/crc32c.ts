// The checksum that LevelDB stores with each block of a table and each record of a log. A CRC also locates a single
// flipped bit, so that error needs no second copy to repair.

const polynomial = 0x82f63b78
const shifted = (sum: number): number => (sum >>> 1) ^ (sum & 1 ? polynomial : 0)

/** Four tables of 256 entries, to process four bytes per step. */
const tables = new Int32Array(4 * 256)
for (let at = 0; at < tables.length; at += 1) {
  let sum = at < 256 ? at : (tables[at - 256] ?? 0)
  for (let bit = 0; bit < 8; bit += 1) sum = shifted(sum)
  tables[at] = sum
}

function crc32c(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let [sum, at] = [-1, 0]
  for (; at + 4 <= bytes.length; at += 4) {
    sum ^= view.getInt32(at, true)
    sum =
      (tables[768 + (sum & 0xff)] ?? 0) ^
      (tables[512 + ((sum >>> 8) & 0xff)] ?? 0) ^
      (tables[256 + ((sum >>> 16) & 0xff)] ?? 0) ^
      (tables[sum >>> 24] ?? 0)
  }
  for (; at < bytes.length; at += 1) sum = (sum >>> 8) ^ (tables[(sum ^ view.getUint8(at)) & 0xff] ?? 0)
  return ~sum
}

/** LevelDB rotates a CRC and adds this before it stores it. */
const maskDelta = 0xa282ead8

/** The checksum as LevelDB stores it: u32, little-endian. */
export function checksumOf(bytes: Uint8Array): number {
  const sum = crc32c(bytes)
  return (((sum >>> 15) | (sum << 17)) + maskDelta) >>> 0
}

/** Verifies `bytes` against the four bytes of `stored`, and corrects a single flipped bit in either. */
export function verify(bytes: Buffer, stored: Buffer): 'intact' | 'corrected' | 'corrupt' {
  const [due, found] = [checksumOf(bytes), stored.readUInt32LE()]
  const difference = due ^ found
  if (difference === 0) return 'intact'
  if ((difference & (difference - 1)) === 0) {
    stored.writeUInt32LE(due)
    return 'corrected'
  }
  const rotated = found - maskDelta
  const syndrome = crc32c(bytes) ^ ((rotated >>> 17) | (rotated << 15))
  // A CRC is linear: a flipped bit changes it by a value that depends only on the bit's distance from the end.
  for (let bit = 8 * bytes.length - 1, change = shifted(1); bit >= 0; bit -= 1, change = shifted(change)) {
    if (change !== syndrome) continue
    bytes.writeUInt8(bytes.readUInt8(bit >>> 3) ^ (1 << (bit & 7)), bit >>> 3)
    return 'corrected'
  }
  return 'corrupt'
}
