// `#crypto` under Node: a faster equivalent of portable/library.ts. package.json selects it by the condition
// `node-addons`, which bundlers do not set.
export { createSigner, verifySignature } from './ed25519.ts'
export { sha256 } from './hash.ts'
export { verifyMany } from './verify-many.ts'
