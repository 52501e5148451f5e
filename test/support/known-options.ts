// Test files are not type-checked, so a builder would ignore a misspelled option, and its test would check another case.
import assert from 'node:assert/strict'

/** @param names the builder's options, separated by spaces. */
export function assertKnownOptions(options: object, names: string): void {
  const known = names.split(' ')
  for (const name of Object.keys(options))
    assert(known.includes(name), `unknown option "${name}"; expected one of: ${names}`)
}
