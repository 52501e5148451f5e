// Prints validators' names in reviews and summaries. A proposer chooses the name of an incoming validator, so a name must
// not pass for the surrounding text, or for another name.
import type { Validator, ValidatorIndex } from '../../core/types/index.ts'

const plainWord = /^[a-z][\w.-]*$/i
/** Matches the quoting syntax itself, and characters that may be invisible or look like punctuation. */
const unsafe = /["\\\p{Lm}\p{Default_Ignorable_Code_Point}]|[^ -~\p{L}\p{M}\p{Nd}]/gu

/** Returns a name as it is if it is one ASCII word, and otherwise in quotes. No two names give the same result. */
export function nameText(name: string): string {
  if (plainWord.test(name)) return name
  // A decomposed accent looks exactly like the composed one, so such a name is shown in ASCII.
  const escaped = name.replace(name === name.normalize('NFC') ? unsafe : /["\\]|[^ -~]/gu, (character) =>
    '"\\'.includes(character) ? `\\${character}` : `\\u{${character.codePointAt(0)?.toString(16)}}`,
  )
  return `"${escaped}"`
}

export const reservedNameReason =
  'a validator\'s name cannot be a number, a peer id, "self" or "none"; choose another'

/** Whether commands would take a name for something else: an index, an owner's keyword, or a peer id. */
export function isReservedName(name: string): boolean {
  return /^(\d+|self|none)$|^12D3KooW/i.test(name.trim())
}

/** Lists the validators at these indexes of a registry. One without a name is called by its index. */
export function namesOf(
  { validators }: { readonly validators: readonly Pick<Validator, 'name'>[] },
  indexes: readonly ValidatorIndex[],
): string {
  const textOf = (index: ValidatorIndex, name = validators[index]?.name) =>
    name ? nameText(name) : `validator ${index}`
  return indexes.map((index) => textOf(index)).join(', ')
}
