// A drop-in replacement for ../index.ts, backed by node:crypto. Not for code that runs in a browser.
export * from '../domain.ts'
export * from './ed25519.ts'
export * from './hash.ts'
export * from './hex.ts'
export * from './merkle-lanes.ts'
export * from './sha256-lanes.ts'
export * from './vrf.ts'
export * from './x25519.ts'
