// Portable cryptography and the signing domains. Nodes import native/index.ts, a faster drop-in replacement.
export * from './domain.ts'
export * from './portable/ed25519.ts'
export * from './portable/hash.ts'
export * from './portable/hex.ts'
export * from './portable/vrf.ts'
