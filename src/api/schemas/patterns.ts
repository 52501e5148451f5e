// Patterns of parameters. Paths and queries are text and nothing is coerced, so schemas check the text's form.

export const patterns = {
  hash: '^[0-9a-f]{64}$',
  /** Twenty digits hold every 64-bit integer. Programs use the largest one of their language for "no limit". */
  number: '^(0|[1-9][0-9]{0,19})$',
  positive: '^[1-9][0-9]{0,19}$',
  position: '^(0|[1-9][0-9]{0,19})(/(0|[1-9][0-9]{0,9}))?$',
  heightOrId: '^(latest|0|[1-9][0-9]{0,19}|[0-9a-f]{64})$',
} as const

/** Each pattern in words, for error messages and docs/http.md. */
export const formOfPattern = new Map<string, string>([
  [patterns.hash, '64 lowercase hex digits'],
  [patterns.number, 'a non-negative integer'],
  [patterns.positive, 'a positive integer'],
  [patterns.position, 'a height, or a position such as 12/3'],
  [patterns.heightOrId, 'a height, "latest" or a block id of 64 lowercase hex digits'],
])
