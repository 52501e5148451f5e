// Branded types, for values that share a representation but must not be mixed, such as block ids and batch ids.

/** A `T` branded with `N`. The brand exists only at compile time. Its key is a string, because a unique symbol would differ
 *  between two copies of these types: a `Trust` from `diseq/testing` would not fit `connect` from `diseq-client`. */
export type Brand<T, N extends string> = T & { readonly '~diseq': { readonly [K in N]: true } }

/** A value whose signatures, proofs and limits have been verified. Created only by `node/network/frames/verify.ts` (from
 *  bytes) and the core (a certificate from verified votes). */
export type Verified<T> = T & { readonly [verified]: true }
declare const verified: unique symbol

/** A tagged value, such as a frame, whose content is verified. */
export type WithVerified<T extends { readonly kind: string }> = T extends unknown
  ? { readonly [K in keyof T]: K extends 'kind' ? T[K] : Verified<T[K]> }
  : never
