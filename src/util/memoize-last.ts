/** Wraps a pure function, so that consecutive calls with the same argument compute its result once. The comparison does
 *  not take constant time, so the argument must not be a secret. */
export function memoizeLast<K, V>(compute: (key: K) => V): (key: K) => V {
  let last: { readonly key: K; readonly value: V } | undefined
  return (key) => {
    if (last === undefined || last.key !== key) last = { key, value: compute(key) }
    return last.value
  }
}
