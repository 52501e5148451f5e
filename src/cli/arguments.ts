// Refuses arguments that are not UTF-8. Node replaces their invalid bytes with U+FFFD, which would change a message or
// a namespace. So does npx before it starts the command, so the character itself is all that is left to look for.

/** An error message for the first such argument, or undefined if there is none. */
export function refusalOfArguments(args: readonly string[]): string | undefined {
  const index = args.findIndex((arg) => arg.includes('\ufffd'))
  if (index < 0) return undefined
  return `argument ${index + 1} is not valid UTF-8, or contains U+FFFD; use a UTF-8 locale, or "send --hex" or "send --file" for raw bytes`
}
