// Detects arguments that are not UTF-8. Node silently replaces their invalid bytes with U+FFFD, which would change a
// message or a namespace.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'

/** An error message for the first such argument; undefined if there is none or the raw command line is unavailable.
 *  @param commandLine the process's command line, as NUL-terminated arguments. */
export function refusalOfArguments(
  args: readonly string[],
  commandLine: () => Uint8Array | undefined = ownCommandLine,
): string | undefined {
  if (!args.some((arg) => arg.includes('\ufffd'))) return undefined
  const words = wordsOf(commandLine() ?? new Uint8Array())
  const index = words.slice(-args.length).findIndex((word) => !isUtf8(word))
  return index < 0
    ? undefined
    : `${args[index]}: the argument is not valid UTF-8; use a UTF-8 locale, or "send --file" for raw bytes`
}

function ownCommandLine(): Uint8Array | undefined {
  try {
    return readFileSync('/proc/self/cmdline')
  } catch {
    // Only Linux has this file. macOS terminals use UTF-8.
    return undefined
  }
}

function wordsOf(commandLine: Uint8Array): Uint8Array[] {
  const words: Uint8Array[] = []
  for (let start = 0; start < commandLine.length; ) {
    const end = commandLine.indexOf(0, start)
    words.push(commandLine.subarray(start, end < 0 ? commandLine.length : end))
    start = end < 0 ? commandLine.length : end + 1
  }
  return words
}
