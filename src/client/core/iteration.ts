// Keeps the library's generators from ending early, or losing an item, in silence.
import { warn } from './reports.ts'

interface Range {
  readonly signal?: AbortSignal | undefined
  /** The last block, if the iteration has one. */
  readonly to?: number | string | undefined
}

/** Returns the same generator, with three changes to `next`:
 *  - After an error, every call throws it again. A plain generator would report that it is done, so a program that
 *    retries its loop would take the rest for empty.
 *  - A call while another is pending gets a warning. That happens if a program races `next` against a timer and drops
 *    the promise, which then takes the next item with it. A generator cannot tell this from a program that reads ahead.
 *  - A timeout that cuts a range short gets a warning. A signal ends an iteration without an error, but unlike its own
 *    `abort`, a timeout happens without the program's knowledge. */
export function guarded<Items extends AsyncGenerator<unknown>>(items: Items, range?: Range): Items {
  const next = items.next.bind(items)
  const warned = new Set<string>()
  const warnOnce = (message: string) => warned.has(message) || (warned.add(message) && warn({ message }))
  let pendingCount = 0
  let failure: { readonly error: unknown } | undefined
  items.next = async (...value) => {
    if (pendingCount++ > 0)
      warnOnce(
        'next() was called while an earlier call is pending; that call gets the next item, so keep its promise',
      )
    try {
      const result = await next(...value)
      if (result.done && failure !== undefined) throw failure.error
      if (
        result.done &&
        range?.signal?.reason?.name === 'TimeoutError' &&
        (range.to ?? Infinity) !== Infinity
      )
        warnOnce("the signal's timeout ended the iteration, so the range may not have been read to its end")
      return result
    } catch (error) {
      failure = { error }
      throw error
    } finally {
      pendingCount -= 1
    }
  }
  return items
}
