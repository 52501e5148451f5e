// A replicated application on SQLite (docs/guides/replicated-application.md).
export type { Comparison, Digest, DigestSource } from './compare.ts'
export { ReplicaError, type ReplicaErrorCode } from './errors.ts'
export type { Outcome } from './outcomes.ts'
export type { SqliteDatabase } from './ports.ts'
export {
  type Replica,
  type ReplicaRequest,
  type ReplicaStatus,
  type ReplicateOptions,
  type RequestOptions,
  replicate,
} from './replica.ts'
