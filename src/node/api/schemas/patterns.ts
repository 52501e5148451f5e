// Patterns for path and query parameters. These are strings and are not coerced, so schemas validate them by pattern.

export const patterns = {
  hash: '^[0-9a-f]{64}$',
  /** Twenty digits fit any 64-bit integer. Clients pass their language's maximum to mean "no limit". */
  number: '^(0|[1-9][0-9]{0,19})$',
  positive: '^[1-9][0-9]{0,19}$',
  position: '^(0|[1-9][0-9]{0,19})(/(0|[1-9][0-9]{0,9}))?$',
  heightOrId: '^(latest|0|[1-9][0-9]{0,19}|[0-9a-f]{64})$',
} as const

/** Each pattern in words, for error messages and docs/reference/http.md. */
export const formOfPattern = new Map<string, string>([
  [patterns.hash, '64 lowercase hex digits'],
  [patterns.number, 'a non-negative integer'],
  [patterns.positive, 'a positive integer'],
  [patterns.position, 'a height, or a position such as 12/3'],
  [patterns.heightOrId, 'a height, "latest" or a block id of 64 lowercase hex digits'],
])
