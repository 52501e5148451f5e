// A selection of namespaces: names, and patterns such as `orders/*` (protocol NS11). Trees of namespaces are sorted by
// name, so the leaves that match a pattern are consecutive.
import { maxNamespaceBytes } from '../core/codec/index.ts'
import { compareNamespaces } from '../core/sequencing/roots.ts'

/** One name, or every name that starts with `stem`. */
export interface Pattern {
  readonly stem: string
  readonly isPrefix: boolean
}

/** Sorted by stem. No name matches two of its patterns. */
export type Selection = readonly Pattern[]

/** This many of the longest patterns, percent-encoded, fit into the 8 KB request line that proxies allow. */
export const maxPatterns = 32

const utf8 = new TextEncoder()

/** Reads a list of names, in which a final `*` matches any rest. Lists that match the same names give the same
 *  selection. @returns the reason if the list is invalid. */
export function parseSelection(texts: unknown): Selection | string {
  if (!Array.isArray(texts) || texts.length < 1 || texts.length > maxPatterns)
    return `expected a list of 1 to ${maxPatterns} names or patterns${Array.isArray(texts) ? `, got ${texts.length}` : ''}`
  const patterns: Pattern[] = []
  for (const text of texts) {
    const isText = typeof text === 'string' && text !== '' && text.isWellFormed()
    const stem = isText ? text.replace(/\*$/, '') : ''
    if (!isText || utf8.encode(stem).length > maxNamespaceBytes)
      return `expected names of 1 to ${maxNamespaceBytes} bytes of UTF-8, each with an optional final "*"`
    patterns.push({ stem, isPrefix: stem !== text })
  }
  // A prefix then comes right before the patterns that it covers.
  patterns.sort((a, b) => compareNamespaces(a.stem, b.stem) || Number(b.isPrefix) - Number(a.isPrefix))
  const selection: Pattern[] = []
  for (const pattern of patterns) {
    const before = selection.at(-1)
    if (before === undefined || sideOf(before, pattern.stem) !== 0) selection.push(pattern)
  }
  return selection
}

/** `parseSelection` for the option `namespaces`. @throws RangeError */
export function selectionOf(texts: unknown): Selection {
  const selection = parseSelection(texts)
  if (typeof selection === 'string') throw new RangeError(`namespaces: ${selection}`)
  return selection
}

/** Exactly this name, even if it ends in `*`. */
export function selectionOfName(namespace: string): Selection {
  return [{ stem: namespace, isPrefix: false }]
}

/** The canonical form of a parsed selection, as proofs and cursors have it. */
export function textsOf(selection: Selection): string[] {
  return selection.map(({ stem, isPrefix }) => (isPrefix ? `${stem}*` : stem))
}

/** 0 if the name matches; otherwise negative if it sorts before all names that do, and positive if after them. */
export function sideOf({ stem, isPrefix }: Pattern, name: string): number {
  return isPrefix && name.startsWith(stem) ? 0 : compareNamespaces(name, stem)
}

/** The indexes from `first` up to, but excluding, `end` of the sorted items that match a pattern. */
export function matchesOf(
  pattern: Pattern,
  sorted: readonly { readonly namespace: string }[],
): { readonly first: number; readonly end: number } {
  const firstWith = (minSide: number): number => {
    let [low, high] = [0, sorted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (sideOf(pattern, sorted[middle]?.namespace ?? '') < minSide) low = middle + 1
      else high = middle
    }
    return low
  }
  return { first: firstWith(0), end: firstWith(1) }
}
