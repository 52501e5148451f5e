// Quorum arithmetic over voting power.

export * from './quorum.ts'
