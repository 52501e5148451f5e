// Files that release 0.10.0 has imported, each into the namespace of its name.
import { readFileSync } from 'node:fs'

interface OldImport {
  readonly name: string
  readonly content: string
  readonly flags: readonly string[]
  /** What became final. */
  readonly messages: readonly string[]
  /** The text of the state file. */
  readonly state: string
}

export const oldImports: readonly OldImport[] = JSON.parse(
  readFileSync(new URL('../data/imports-of-0.10.0.json', import.meta.url), 'utf8'),
)
