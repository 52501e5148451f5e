// How a reader's options spell namespaces. A namespace may contain any character, but `*` and `,` usually mean a pattern or
// a list, and as part of a name they would match nothing without an error. So a reader writes them as `[*]` and `[,]`.
// python/diseq/_verifier/subjects.py has the same rules.
import type { Pattern } from '../../proofs/selection.ts'

const escaped = /\[([*,])\]/g

/** The spelling of exactly this namespace. */
export function escapeName(name: string): string {
  return name.replace(/[*,]/g, '[$&]')
}

/** Parses a name with an optional final `*`. @param option for errors. @throws RangeError */
export function patternOf(option: string, text: string): Pattern {
  const isPrefix = text.endsWith('*')
  const stem = isPrefix ? text.slice(0, -1) : text
  const [stray] = /[*,]/.exec(stem.replace(escaped, '')) ?? []
  if (stray === undefined) return { stem: stem.replace(escaped, '$1'), isPrefix }
  const rule = stray === ',' ? 'a comma does not separate names' : 'only a final "*" is a wildcard'
  throw new RangeError(
    `${option}: in ${JSON.stringify(text)}, ${rule}; if it is part of the name, write it as "[${stray}]"`,
  )
}

/** The namespace that the option `namespace` names. @throws RangeError for a pattern. */
export function nameOf(text: string): string {
  if (typeof text !== 'string') throw new RangeError('namespace: expected a name')
  const { stem, isPrefix } = patternOf('namespace', text)
  if (!isPrefix) return stem
  throw new RangeError(
    `namespace: ${JSON.stringify(text)} is a pattern, which needs the option "namespaces" of consume; if "*" is part of the name, write it as "[*]"`,
  )
}

/** The option `namespaces` as nodes and proofs spell it, where every final `*` is a wildcard and nothing is escaped.
 *  @param option for errors. @throws RangeError */
export function unescapePatterns(texts: readonly string[], option = 'namespaces'): readonly string[] {
  // The parser of selections names what is wrong with any other value.
  if (!Array.isArray(texts) || texts.some((text) => typeof text !== 'string')) return texts
  return texts.map((text) => {
    const { stem, isPrefix } = patternOf(option, text)
    if (isPrefix) return `${stem}*`
    if (!stem.endsWith('*')) return stem
    throw new RangeError(`${option}: a name that ends in "*" cannot be part of a list`)
  })
}
