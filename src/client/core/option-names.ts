// Warns of options that have no effect. A misspelled one, or one that belongs to another function, would otherwise leave its
// default in force unnoticed. It is no error, because released programs may pass such options.
import { warnOnce } from '../../util/warn-once.ts'

/** The names of a type's options. The compiler checks that none is missing. */
export type OptionNames<T> = Readonly<Record<keyof T, true>>

/** @param caller as the user knows it, such as `consume`. */
export function warnOfUnknown(caller: string, options: object, known: object): void {
  for (const name in options)
    if (!Object.hasOwn(known, name) && (options as Record<string, unknown>)[name] !== undefined)
      warnOnce(`${caller} has no option ${JSON.stringify(name)}, and ignores it`)
}

/** Returns the options whose names are in `known`. A function that passes its options on uses this to drop its own,
 *  which the receiver would warn of as unknown. */
export function only<T extends object, K extends string>(
  options: T,
  known: Readonly<Record<K, true>>,
): Pick<T, K & keyof T> {
  return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(known, name))) as Pick<
    T,
    K & keyof T
  >
}
