// Persistent storage: the chain database and the signing record, a separate log for double-sign protection.
export { attestersIn, attestersText } from './attester-text.ts'
export { type AuditOptions, auditStore } from './audit.ts'
export {
  type CopyProgress,
  copyDatabase,
  databaseFolders,
  filesOfCopy,
  sharedName,
  unsharedName,
} from './backup/database-copy.ts'
export { copyFile, shareFile } from './backup/file-copies.ts'
export { eachName, removeTree } from './backup/large-folders.ts'
export { Room } from './backup/room.ts'
export { readLastBlock, readStoredSets } from './backup/last-block.ts'
export { verifyCopy } from './backup/verify-copy.ts'
export { prepareRestored } from './backup/restored-database.ts'
export { messagesOf, type SequencedBlock, type StoredBlock } from './block-records.ts'
export { Bookmark } from './bookmark.ts'
export { type BlockContent, ChainReader } from './chain-reader.ts'
export {
  ChainStore,
  type ChainStoreOptions,
  type FinalStep,
  type PoolBatch,
  provableRoots,
  readSigningNumber,
  type Step,
} from './chain-store.ts'
export { EraBase, skippedOf } from './era-base.ts'
export {
  corrupted,
  isDamage,
  isIoError,
  ReadFailure,
  type StorageCode,
  StorageError,
  unlessDamaged,
  unlessUnreadable,
} from './errors.ts'
export { type Fork, ForkFile } from './fork-file.ts'
export { checkFormat, checkGenesis } from './format.ts'
export { type HeightFrame, keyOfBlock, keyOfFrame } from './frames.ts'
export { carryToJoined } from './joined-store.ts'
export { describeKey } from './key-names.ts'
export type * from './key-value.ts'
export { type LogEntry, nextLogNumber } from './log-entries.ts'
export { allOf, batchPositionKey, heightKey, heightOfKey, metaKeys, poolBatchKey } from './keys.ts'
export { LevelStore } from './level.ts'
export { isNamespaceKey } from './leveldb/copies.ts'
export { findingsIn, lostError, repairAllFiles } from './leveldb/database.ts'
export type { CheckProgress, FullCheck } from './leveldb/full-check.ts'
export type { Finding } from './leveldb/inspection.ts'
export { namesIn } from './leveldb/listing.ts'
export { auditIndex } from './message-index/audit.ts'
export { defaultPartMessages } from './message-index/message-index.ts'
export { auditNamespaces } from './namespaces/audit.ts'
export { NamespaceIndex } from './namespaces/namespace-index.ts'
export { comparePositions, findPositions, lastPosition, listNamespaces } from './namespaces/queries.ts'
export { sumOf } from './namespaces/totals.ts'
export { findUsage } from './namespaces/usage.ts'
export { OldDatabase } from './old-database.ts'
export { pagesDirectory } from './pages/page-bytes.ts'
export { PageFiles } from './pages/page-files.ts'
export type { PageLog, PageRange } from './pages/page-log.ts'
export { findPeers, type KnownPeer, movePeers, PeerFile } from './peers.ts'
export { readFirstHeight } from './pruning.ts'
export type { BatchPosition, MessagePosition, Refusal, SkippedMessage, Tip } from './records.ts'
export { Repairs } from './repairs.ts'
export { type OlderLink, readServedSets, type StoredSet } from './set-records.ts'
export { fileSizesIn, sizeOfFolder } from './folder-size.ts'
export { NodeRecordFile, type RecordFile } from './signing/record-file.ts'
export { giveBack, lockRecord } from './signing/record-lock.ts'
export {
  checkAgainstDatabase,
  newRecordOf,
  type RecoveryEnd,
  readRecord,
  SigningRecord,
  type SigningRecordOptions,
} from './signing/signing-record.ts'
export {
  type Gap,
  heightsKept,
  isDecidedAt,
  type RecordedSignature,
  type RefusalCode,
  type SigningHalt,
  SigningRefused,
  type SigningRequest,
  subjectOf,
} from './signing/double-sign-protection.ts'
export { readPieces, type StoredPieces, storedHeight } from './stored-block.ts'
export { syncsOf } from './values/value-files.ts'
