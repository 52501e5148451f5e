// The options `--namespace` and `--namespaces` of the commands that read messages.
import { Option } from 'commander'
import { maxPatterns, parseSelection, textsOf } from '../proofs/selection.ts'
import { UsageError } from './errors.ts'

export interface NamespaceOptions {
  readonly namespace?: readonly string[]
  readonly namespaces?: readonly string[]
}

/** One name, or a selection in its canonical form. */
export type Selected =
  | { readonly namespace: string; readonly namespaces?: never }
  | { readonly namespaces: readonly string[]; readonly namespace?: never }

export function namespaceOption(description: string): Option {
  return new Option('--namespace <name>', `${description}; if repeated, the same as --namespaces`).argParser(
    add,
  )
}

export function namespacesOption(description: string): Option {
  const rule = `a final "*" matches any rest (repeatable, up to ${maxPatterns} times)`
  return new Option('--namespaces <pattern>', `${description}; ${rule}`).argParser(add)
}

/** A `--namespace` on its own is a name even if it ends in `*`, because names may. @throws UsageError */
export function selectedOf({ namespace = [], namespaces }: NamespaceOptions): Selected | undefined {
  const [first, second] = new Set(namespace)
  if (namespaces === undefined && second === undefined)
    return first === undefined ? undefined : { namespace: first }
  const selection = parseSelection([...namespace, ...(namespaces ?? [])])
  if (typeof selection !== 'string') return { namespaces: textsOf(selection) }
  throw new UsageError(`--${namespaces === undefined ? 'namespace' : 'namespaces'}: ${selection}`)
}

function add(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), text]
}
