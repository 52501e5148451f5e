// Shamir's secret sharing over GF(256), byte by byte, with the polynomial of AES.

/** The value at `point` (1 to 255) of the polynomial with these coefficients, the secret first. */
export function shareAt(coefficients: readonly Uint8Array[], point: number): Uint8Array {
  return coefficients.reduceRight((sum, term) => term.map((byte, at) => byte ^ times(sum[at] ?? 0, point)))
}

/** The secret of a polynomial whose degree is below the number of shares. @param shares by point. */
export function secretOf(shares: ReadonlyMap<number, Uint8Array>): Uint8Array {
  const terms = [...shares].map(([point, share]) => {
    const others = [...shares.keys()].filter((other) => other !== point)
    const weight = times(
      others.reduce(times, 1),
      inverse(others.map((other) => other ^ point).reduce(times, 1)),
    )
    return share.map((byte) => times(byte, weight))
  })
  return terms.reduce(xor)
}

export function xor(bytes: Uint8Array, mask: Uint8Array): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(bytes, (byte, at) => byte ^ (mask[at] ?? 0))
}

/** Without branches or tables, whose timing would depend on secrets. */
function times(a: number, b: number): number {
  let product = 0
  for (let bit = 7; bit >= 0; bit--)
    product = (product << 1) ^ (-(product >> 7) & 0x11b) ^ (-((b >> bit) & 1) & a)
  return product
}

/** a²⁵⁴, because a²⁵⁵ = 1. */
function inverse(a: number): number {
  let power = a
  for (let step = 0; step < 6; step++) power = times(times(power, power), a)
  return times(power, power)
}
