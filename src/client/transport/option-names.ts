// Refuses unknown options. A misspelled one, or one that belongs to another function, would otherwise leave its default in
// force unnoticed.

/** The names of a type's options. The compiler checks that none is missing. */
export type OptionNames<T> = Readonly<Record<keyof T, true>>

/** @param caller as the user knows it, such as `consume`. @throws TypeError */
export function requireKnownOptions(caller: string, options: object, known: object): void {
  for (const name in options)
    if (!Object.hasOwn(known, name) && (options as Record<string, unknown>)[name] !== undefined)
      throw new TypeError(`${caller} has no option ${JSON.stringify(name)}; correct its name, or remove it`)
}

/** Returns the options of a method that takes `signal` and `names`. @throws TypeError for any other. */
export function checkCall<T extends object | undefined>(
  method: string,
  options: T,
  ...names: (keyof T & string)[]
): T {
  requireKnownOptions(
    method,
    options ?? {},
    Object.fromEntries([...names, 'signal'].map((name) => [name, true])),
  )
  return options
}

/** Returns the options whose names are in `known`. A function that passes its options on uses this to drop its own,
 *  which the receiver would refuse. */
export function only<T extends object, K extends string>(
  options: T,
  known: Readonly<Record<K, true>>,
): Pick<T, K & keyof T> {
  return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(known, name))) as Pick<
    T,
    K & keyof T
  >
}
