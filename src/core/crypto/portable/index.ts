// Hashes, signatures and the VRF without node:crypto, so that they also run in browsers.
export * from './ed25519.ts'
export { isSmallOrder } from './encoding.ts'
export * from './hash.ts'
export * from './hex.ts'
export * from './vrf.ts'
