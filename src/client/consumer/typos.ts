// Warns of names and patterns that have probably kept a shell's quotes or a file's line ending.
import { selectionOf, sideOf } from '../../proofs/selection.ts'
import type { Subject } from './cursor.ts'

/** A warning for each doubtful name or pattern that matches none of these messages.
 *  @param seen gives the messages' namespaces. */
export function typoWarnings({ namespace, namespaces }: Subject, seen: () => readonly string[]): string[] {
  const isMatched = (text: string) =>
    namespaces === undefined
      ? seen().length > 0
      : selectionOf([text]).some((pattern) => seen().some((name) => sideOf(pattern, name) === 0))
  return (namespaces ?? [namespace])
    .filter((text) => /^[\s"']|[\s"']$/.test(text) && !isMatched(text))
    .map(
      (text) =>
        `${JSON.stringify(text)} matches no message so far; it starts or ends with whitespace or a quote`,
    )
}
