// The options `--namespace` and `--namespaces` of the commands that read messages.
import { Option } from 'commander'
import { patternOf, unescapePatterns } from '../client/transport/names.ts'
import { maxPatterns, parseSelection } from '../proofs/selection.ts'
import { UsageError } from './errors.ts'
import { formatText } from './format.ts'

export interface NamespaceOptions {
  readonly namespace?: readonly string[]
  readonly namespaces?: readonly string[]
}

/** One name or a selection, spelled as in the library's options. */
export type Selected =
  | { readonly namespace: string; readonly namespaces?: never }
  | { readonly namespaces: readonly string[]; readonly namespace?: never }

export function namespaceOption(description: string): Option {
  const rule = 'if repeated or with a final "*", the same as --namespaces'
  return new Option('--namespace <name>', `${description}; ${rule}`).argParser(add)
}

export function namespacesOption(description: string): Option {
  const rule = `a final "*" matches any rest (repeatable, up to ${maxPatterns} times)`
  return new Option('--namespaces <pattern>', `${description}; ${rule}`).argParser(add)
}

/** @throws UsageError */
export function selectedOf({ namespace = [], namespaces }: NamespaceOptions): Selected | undefined {
  const [first, second] = new Set(namespace)
  if (namespaces === undefined && second === undefined && !first?.endsWith('*'))
    return first === undefined ? undefined : { namespace: requireName(first) }
  const flag = namespaces === undefined ? '--namespace' : '--namespaces'
  const all = [...namespace, ...(namespaces ?? [])]
  const selection = parseSelection(requirePatterns(flag, all))
  if (typeof selection !== 'string') return { namespaces: all }
  throw new UsageError(`${flag}: ${selection}`)
}

/** For a `--namespace` that cannot be a pattern. @returns the text as it is. @throws UsageError */
export function requireName(text: string): string {
  const { stem, isPrefix } = asUsage(() => patternOf('--namespace', text))
  if (isPrefix)
    throw new UsageError(
      '--namespace: expected a name, not a pattern; if "*" is part of the name, write it as "[*]"',
    )
  const size = Buffer.byteLength(stem)
  if (size >= 1 && size <= 64) return text
  throw new UsageError(`--namespace: expected 1 to 64 bytes, got ${size}`)
}

/** @returns the patterns as nodes spell them. @throws UsageError */
export function requirePatterns(flag: string, texts: readonly string[]): readonly string[] {
  return asUsage(() => unescapePatterns(texts, flag))
}

function asUsage<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw error instanceof RangeError ? new UsageError(formatText(error.message)) : error
  }
}

function add(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), text]
}
