// `#crypto` under Node and Bun: a faster equivalent of portable/library.ts. It needs only node:crypto, so it also works in
// a bundle. libsodium and the helper threads are optional, and are looked for on first use.
// package.json selects it by the condition `node`, on which runtimes, bundlers and tracers agree. Deno gets the portable
// code, because it would ask its user for permission to load libsodium.
export { createSigner, verifySignature } from './ed25519.ts'
export { sha256, sha256Hex } from './hash.ts'
export { merkleRootOfIds } from './merkle-lanes.ts'
export { verifyMany } from './verify-many.ts'
