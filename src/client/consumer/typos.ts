// Warns of names and patterns that are probably mistyped. Any text is a valid name, so none can be refused.
import { selectionOf, sideOf } from '../../proofs/selection.ts'
import type { Subject } from './cursor.ts'

const hints: readonly (readonly [RegExp, string])[] = [
  [/^[\s"']|[\s"']$/, 'it starts or ends with whitespace or a quote'],
  [/,/, 'a comma does not separate names'],
  [/\*./s, 'only a final "*" is a wildcard'],
]

/** Why a name or a pattern may not select what was meant; undefined if it looks right. */
export function typoIn(text: string): string | undefined {
  return hints.find(([sign]) => sign.test(text))?.[1]
}

/** A warning for each doubtful name or pattern that matches none of these messages.
 *  @param seen gives the messages' namespaces. */
export function typoWarnings({ namespace, namespaces }: Subject, seen: () => readonly string[]): string[] {
  if (namespace.endsWith('*') && seen().length === 0)
    return [
      `${JSON.stringify(namespace)} is read as a name, and has no messages so far; for a pattern, use the option "namespaces"`,
    ]
  const isMatched = (text: string) =>
    namespaces === undefined
      ? seen().length > 0
      : selectionOf([text]).some((pattern) => seen().some((name) => sideOf(pattern, name) === 0))
  return (namespaces ?? [namespace])
    .filter((text) => typoIn(text) !== undefined && !isMatched(text))
    .map((text) => `${JSON.stringify(text)} matches no message so far; ${typoIn(text)}`)
}
