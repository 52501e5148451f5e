// Repair never destroys: lost writes, I/O errors, and what may be deleted.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'namespace-flush-unsynced',
    patch: {
      file: 'state/storage/namespaces/table.ts',
      from: 'operations(), { sync: true }',
      to: 'operations(), { sync: false }',
    },
    killedBy: 'the namespace index has every message, whichever',
  },
  {
    name: 'namespace-gap-unnoticed',
    patch: { file: 'state/storage/namespaces/namespace-index.ts', from: 'isLacking === true', to: 'false' },
    killedBy: 'the scrub finds a flush that the namespace index',
  },
  {
    name: 'era-base-unsynced',
    patch: { file: 'state/storage/buffered-writes.ts', from: '{ sync: true }', to: '{ sync: false }' },
    killedBy: 'a completed state sync has every block',
  },
  {
    name: 'signing-number-not-repeated',
    patch: { file: 'state/storage/chain-store.ts', from: 'sync ? [] : [put]', to: '[]' },
    killedBy: 'a save repeats the signing number',
  },
  {
    name: 'read-error-taken-for-absence',
    patch: {
      file: 'state/storage/whole-file.ts',
      from: "if (errorCode(error) === 'ENOENT') return undefined",
      to: "if (path !== '') return undefined",
    },
    killedBy: 'are left as they are however long reads fail',
  },
  {
    name: 'repair-after-one-read',
    patch: {
      file: 'state/storage/leveldb/file-image.ts',
      from: 'crc32(found) !== this.#checksum',
      to: 'false',
    },
    killedBy: 'that a second read does not find',
  },
  {
    name: 'lossy-repair-unsaved',
    patch: { file: 'state/storage/leveldb/file-image.ts', from: 'if (isLossy)', to: 'if (false)' },
    killedBy: 'are saved before a repair drops',
  },
  {
    name: 'skipped-table-unnoticed',
    patch: {
      file: 'state/storage/leveldb/database.ts',
      from: 'isLeftEarly = true',
      to: 'isLeftEarly = false',
    },
    killedBy: 'hide no key from a short iteration',
  },
  {
    name: 'skipped-log-unnoticed',
    patch: {
      file: 'state/storage/leveldb/recovery.ts',
      from: 'report.ioErrors.length > 0 || ![...logs.keys()].every(isRecovered)',
      to: 'false',
    },
    killedBy: 'loses no write of a log that it could not read',
  },
  {
    name: 'database-created-over-tables',
    patch: {
      file: 'state/storage/leveldb/database.ts',
      from: 'createIfMissing: isNew',
      to: 'createIfMissing: true',
    },
    killedBy: 'whose CURRENT it cannot see',
  },
  {
    name: 'gap-between-logs-unnoticed',
    patch: { file: 'state/storage/leveldb/database.ts', from: 'hasGap(logs) ||', to: '' },
    killedBy: 'reports a write that is missing between two logs',
  },
  {
    name: 'unreadable-value-taken-for-lost',
    patch: {
      file: 'state/storage/values/value-files.ts',
      from: 'throw new ReadFailure(path, error)',
      to: "return 'unreadable'",
    },
    killedBy: 'neither discarded nor overwritten',
  },
  {
    name: 'damaged-reference-frees-its-file',
    patch: {
      file: 'state/storage/values/value-files.ts',
      from: '|| isDamagedReference(key, stored)',
      to: '',
    },
    killedBy: 'a damaged reference keeps its value file',
  },
  {
    name: 'io-error-taken-for-damage',
    patch: {
      file: 'state/storage/errors.ts',
      from: "(error.code === 'corrupted' || error.code === 'closed')",
      to: 'true',
    },
    killedBy: 'an I/O error hides no block',
  },
  {
    name: 'partly-read-database-deleted',
    patch: { file: 'node/process/history/repair.ts', from: 'if (old.isWhole && (store', to: 'if ((store' },
    killedBy: 'is deleted only if all of it was read',
  },
  {
    name: 'rebuild-ends-without-a-peer',
    patch: { file: 'node/process/history/repair.ts', from: '!(old.isWhole || isUpToDate)', to: 'false' },
    killedBy: 'is deleted only if all of it was read',
  },
  {
    name: 'older-download-replaces-database',
    patch: { file: 'state/storage/joined-store.ts', from: 'into.tip.height <= from.tip.height', to: 'false' },
    killedBy: 'damaged, not ahead or no longer wanted is removed',
  },
  {
    name: 'salvage-overwrites-unlisted-table',
    patch: { file: 'state/storage/leveldb/salvage.ts', from: ' * (files.length + 1)', to: '' },
    killedBy: 'overwrites no table that a failed listing',
  },
  {
    name: 'invalid-argument-taken-for-damage',
    patch: {
      file: 'state/storage/leveldb/salvage.ts',
      from: '!isDamage(error)',
      to: "!error.endsWith('argument')",
    },
    killedBy: 'an invalid argument in reading an intact table',
  },
  {
    name: 'values-of-lost-log-deleted',
    patch: {
      file: 'state/storage/level.ts',
      from: 'await values.setUnlistedAside(copies)',
      to: 'void values',
    },
    killedBy: 'a value file is kept if LevelDB has lost',
  },
  {
    name: 'outdated-signing-number-salvaged',
    patch: { file: 'state/storage/old-database.ts', from: 'found, this.#newestSigningNumber)', to: 'found)' },
    killedBy: 'the signing number is the latest one, even if an older table has a higher file number',
  },
  {
    name: 'full-check-starts-over',
    patch: { file: 'state/storage/leveldb/full-check.ts', from: 'number > last', to: 'number > 0 * last' },
    killedBy: 'resumes after an interruption',
  },
  {
    name: 'full-check-keeps-its-progress',
    patch: { file: 'state/storage/leveldb/database.ts', from: 'await finishCheck(directory)', to: '' },
    killedBy: 'starts with the oldest table after one that finished',
  },
  {
    name: 'database-measured-without-pauses',
    patch: { file: 'node/process/metrics/database-size.ts', from: 'count % filesPerStep === 0', to: 'false' },
    killedBy: 'the database is measured in steps',
  },
  {
    name: 'scrub-starts-over',
    patch: {
      file: 'node/process/history/scrub-pass.ts',
      from: 'number === first ? position : 0',
      to: '0 * position',
    },
    killedBy: 'a pass of the scrub resumes',
  },
  {
    name: 'scrub-skips-a-block',
    patch: { file: 'state/storage/chain-repair.ts', from: 'onStep(height + 1,', to: 'onStep(height + 2,' },
    killedBy: 'the scrub resumes with the block after',
  },
  {
    name: 'scrub-queries-each-block',
    patch: { file: 'state/storage/namespaces/namespace-index.ts', from: ' || hasRun()', to: '' },
    killedBy: 'the scrub reads a segment of the namespace index once',
  },
  {
    name: 'manifest-edits-skipped',
    patch: {
      file: 'state/storage/leveldb/inspection.ts',
      from: '+= edits.lastBlockAt',
      to: '+= appended.length',
    },
    killedBy: 'the scrub tells compacted tables from a missing one',
  },
  {
    name: 'hole-in-log-unnoticed',
    patch: { file: 'state/storage/leveldb/log.ts', from: 'log.droppedBytes > 0', to: 'false' },
    killedBy: 'counts as having lost writes only if later ones survive',
  },
  {
    name: 'vote-reads-old-runs',
    patch: {
      file: 'state/storage/message-index/message-index.ts',
      from: 'lastHeight < from',
      to: 'lastHeight < 0',
    },
    killedBy: 'the damaged run is too old',
  },
  {
    name: 'vote-skips-oldest-run',
    patch: {
      file: 'state/storage/message-index/message-index.ts',
      from: 'lastHeight < from',
      to: 'lastHeight <= from',
    },
    killedBy: 'the damaged run is too old',
  },
  {
    name: 'check-trusts-copied-progress',
    patch: { file: 'node/check/scratch.ts', from: '[ino, Math.floor(birthtimeMs)]', to: '[0]' },
    killedBy: 'starts over in a copy of the home',
  },
] satisfies Mutant[]
