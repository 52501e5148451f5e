// Warnings of the library about a program's mistakes, which would otherwise be repeated for every call.
import { BoundedSet } from './bounded-set.ts'

const warned = new BoundedSet(1_000)

/** Prints each sentence once in a process. @param key makes sentences that share it count as one. */
export function warnOnce(sentence: string, key = sentence): void {
  if (warned.has(key)) return
  warned.add(key)
  console.warn(`diseq: ${sentence}`)
}
