// Keeps the library's generators from ending early, or losing an item, in silence.

/** One call of `next`. */
interface Call {
  isPending: boolean
  isRaced: boolean
  /** How often the program has taken its result: by `await`, with a handler, or in a race that the result has won. */
  takenCount: number
}

const calls = new WeakMap<object, Call>()

/** The prototype of the promises of `next`, which counts who takes their results. Own properties of these names would turn
 *  off V8's fast paths for all promises. */
const observed = Object.create(Promise.prototype, {
  // `await` reads this, and does not call `then`. The functions of `Promise` do both.
  constructor: {
    get(this: Promise<unknown>) {
      const call = calls.get(this)
      if (call !== undefined) call.takenCount += 1
      return Promise
    },
  },
  // biome-ignore lint/suspicious/noThenProperty: this is the prototype of promises
  then: {
    value(this: Promise<unknown>, onResult?: (result: unknown) => unknown, onError?: () => unknown) {
      const call = calls.get(this) as Call
      const isRace = onResult !== undefined && onError !== undefined && isInRace()
      call.isRaced ||= isRace
      // The native `then` reads `constructor` too. That read stands for a handler, but a race's two reads stand for nothing.
      call.takenCount -= isRace ? 2 : Number(typeof onResult !== 'function')
      const handler = isRace ? (result: unknown) => offer(call, result as object, onResult) : onResult
      return Promise.prototype.then.call(this, handler, onError)
    },
  },
})

/** Only the stack tells `Promise.race` from `Promise.all`, which loses no item. An engine that does not show it refuses nothing. */
function isInRace(): boolean {
  return /\.(race|any) \(<anonymous>\)|^(race|any)@\[native code\]/m.test(new Error().stack ?? '')
}

/** A race that a result wins looks up its `then`, and one that has ended does not. */
function offer(call: Call, result: object, resolve: (result: unknown) => unknown): void {
  Object.defineProperty(result, 'then', { configurable: true, get: () => void call.takenCount++ })
  resolve(result)
  Reflect.deleteProperty(result, 'then')
}

/** Returns the same generator, with two changes to `next`:
 *  - After an error, every call throws it again. A plain generator would report that it is done, so a program that
 *    retries its loop would take the rest for empty.
 *  - A call is an error while the previous one is pending, or if its item has only lost races. Otherwise a program that
 *    races `next` against a timer and drops the promise would skip that item. */
export function guarded<Items extends AsyncGenerator<unknown>>(items: Items): Items {
  const next = items.next.bind(items)
  let failure: { readonly error: unknown } | undefined
  /** The last call, unless it has found the end. */
  let last: Call | undefined
  const fail = (error: unknown): never => {
    failure = { error }
    throw error
  }
  items.next = (...value) => {
    if (failure === undefined && (last?.isPending || (last?.isRaced && last.takenCount === 0))) {
      const sentence =
        'next() was called before the item of an earlier call was received, as after a lost Promise.race; keep that promise, and await it again'
      failure = { error: new TypeError(sentence) }
      // This releases the generator's requests once the earlier call has settled.
      items.return(undefined).catch(() => undefined)
    }
    if (failure !== undefined) return Promise.reject(failure.error)
    const call: Call = { isPending: true, isRaced: false, takenCount: 0 }
    const promise = next(...value).then((result) => {
      call.isPending = false
      if (result.done) last = undefined
      return result
    }, fail)
    last = call
    calls.set(promise, call)
    return Object.setPrototypeOf(promise, observed)
  }
  return items
}
