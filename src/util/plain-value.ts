const quotes = /^(?:"(.*)"|'(.*)'|“(.*)”|‘(.*)’)$/s

/** Strips the whitespace and quotes that an env file or systemd unit may leave around a value. */
export function plainValue(text: string): string {
  const trimmed = text.trim()
  const quoted = quotes
    .exec(trimmed)
    ?.slice(1)
    .find((inner) => inner !== undefined)
  return (quoted ?? trimmed).trim()
}
