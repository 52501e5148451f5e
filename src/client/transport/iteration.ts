// Keeps the library's generators from ending early, or losing an item, in silence.

/** Returns the same generator, with two changes to `next`:
 *  - After an error, every call throws it again. A plain generator would report that it is done, so a program that
 *    retries its loop would take the rest for empty.
 *  - A call while another is pending is an error. It happens if a program races `next` against a timer and drops the
 *    promise, which then takes the next item with it. */
export function guarded<Items extends AsyncGenerator<unknown>>(items: Items): Items {
  const next = items.next.bind(items)
  let isPending = false
  let failure: { readonly error: unknown } | undefined
  items.next = async (...value) => {
    if (isPending && failure === undefined) {
      const sentence =
        'next() was called while an earlier call is pending, which gets the next item; keep that promise, and await it again'
      failure = { error: new TypeError(sentence) }
      // This releases the generator's requests once the pending call has settled.
      items.return(undefined).catch(() => undefined)
    }
    if (failure !== undefined) throw failure.error
    isPending = true
    try {
      return await next(...value)
    } catch (error) {
      failure = { error }
      throw error
    } finally {
      isPending = false
    }
  }
  return items
}
