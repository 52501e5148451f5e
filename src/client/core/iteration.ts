// Keeps the library's generators from ending early, or losing an item, in silence.

/** One call of `next`. */
interface Call {
  readonly promise: Promise<unknown>
  isRaced: boolean
  /** Whether the race has been given the result. */
  isOffered: boolean
}

/** Returns the same generator, with two changes to `next`:
 *  - After an error, every call throws it again. A plain generator would report that it is done, so a program that
 *    retries its loop would take the rest for empty.
 *  - A call is an error until the program has received the previous item. Otherwise a program that races `next` against
 *    a timer and drops the promise would skip that item. */
export function guarded<Items extends AsyncGenerator<unknown>>(items: Items): Items {
  const next = items.next.bind(items)
  let failure: { readonly error: unknown } | undefined
  /** The last call, while its item has not been received. */
  let open: Call | undefined
  // `await` does not call a promise's `then`, but `Promise.race` does, with both handlers. An own property of that name
  // would turn off V8's fast paths for all promises.
  const observed = Object.create(Promise.prototype, {
    // biome-ignore lint/suspicious/noThenProperty: this is the prototype of promises
    then: {
      value(this: Promise<unknown>, onResult?: (result: unknown) => unknown, onError?: () => unknown) {
        const call = open
        if (this !== call?.promise || !onResult || !onError)
          return Promise.prototype.then.call(this, onResult, onError)
        call.isRaced = true
        const offer = (result: unknown) => {
          call.isOffered = true
          return onResult(result)
        }
        return Promise.prototype.then.call(this, offer, onError)
      },
    },
  })
  const deliver = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
    const call = open
    if (!call?.isRaced || result.done) {
      open = undefined
      return result
    }
    // A race that the item wins looks up its `then`, and a program reads its `value`. A race that has ended does neither.
    return new Proxy(result, {
      get(target, name) {
        if (call.isOffered && open === call) open = undefined
        return Reflect.get(target, name)
      },
    })
  }
  const fail = (error: unknown): never => {
    failure = { error }
    throw error
  }
  items.next = (...value) => {
    if (open !== undefined && failure === undefined) {
      const sentence =
        'next() was called before the item of an earlier call was received, as after a lost Promise.race; keep that promise, and await it again'
      failure = { error: new TypeError(sentence) }
      // This releases the generator's requests once the earlier call has settled.
      items.return(undefined).catch(() => undefined)
    }
    if (failure !== undefined) return Promise.reject(failure.error)
    const promise = Object.setPrototypeOf(next(...value).then(deliver, fail), observed)
    open = { promise, isRaced: false, isOffered: false }
    return promise
  }
  return items
}
