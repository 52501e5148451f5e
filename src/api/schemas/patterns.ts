// Patterns of parameters. Paths and queries are text and nothing is coerced, so schemas check the text's form.

export const patterns = {
  hash: '^[0-9a-f]{64}$',
  /** Twenty digits hold every 64-bit integer. Programs use the largest one of their language for "no limit". */
  number: '^(0|[1-9][0-9]{0,19})$',
  positive: '^[1-9][0-9]{0,19}$',
  position: '^(0|[1-9][0-9]{0,19})(/(0|[1-9][0-9]{0,9}))?$',
  heightOrId: '^(latest|0|[1-9][0-9]{0,19}|[0-9a-f]{64})$',
} as const
