// A replicated application on SQLite (docs/guides/replicated-application.md).
export type { Comparison, Digest, DigestSource } from './compare.ts'
export { ReplicaError, type ReplicaErrorCode } from './errors.ts'
export type { Outcome } from './outcomes.ts'
export type { SqliteDatabase } from './ports.ts'
export type { OutcomesOptions, Replica, ReplicaRequest, ReplicaStatus, RequestOptions } from './replica.ts'
export { type ReplicateOptions, replicate } from './replicate.ts'
export type { Applied } from './store.ts'
export { digestTables } from './table-digest.ts'
