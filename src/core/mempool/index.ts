// The mempool: a bounded pool of pending batches. Pure: times and heights are passed as arguments.
export * from './mempool.ts'
export type { Origin, PartName, PartUse, RefusalReason, Size } from './shares.ts'
