// Sorts hashes by sorting numbers, which takes a fifth of the time of sorting with a comparator.

/** The indexes 0 to `count` − 1 in the stable order of `compare`.
 *  @param prefixOf an item's first 32 bits. An item with a lower prefix must be lower by `compare` too, which is then
 *  called only for items with similar prefixes. */
export function hashOrder(
  count: number,
  prefixOf: (index: number) => number,
  compare: (a: number, b: number) => number,
): Uint32Array {
  // A double has 53 exact bits. The lowest hold the index, and the others as much of the prefix as fits.
  const indexRange = 2 ** (32 - Math.clz32(count))
  const packed = new Float64Array(count)
  for (let index = 0; index < count; index += 1)
    packed[index] = Math.floor((prefixOf(index) * 2 ** 21) / indexRange) * indexRange + index
  packed.sort()
  const order = new Uint32Array(count)
  for (let start = 0, end = 0; start < count; start = end) {
    const base = Math.floor((packed[start] ?? 0) / indexRange) * indexRange
    for (; end < count && (packed[end] ?? 0) - base < indexRange; end += 1)
      order[end] = (packed[end] ?? 0) - base
    if (end - start > 1) order.subarray(start, end).sort(compare)
  }
  return order
}
