// Backups and restores.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'restore-keeps-pool',
    patch: {
      file: 'state/storage/backup/restored-database.ts',
      from: "['poolBatch', 'logEntry',",
      to: "['logEntry',",
    },
    killedBy: 'makes a home that recovers its signatures, and has no pending messages',
  },
  {
    name: 'restore-keeps-foreign-signing-number',
    patch: { file: 'state/storage/backup/restored-database.ts', from: 'isOwn ? []', to: 'true ? []' },
    killedBy: 'gives a new member the chain without another',
  },
  {
    name: 'snapshot-revives-access',
    patch: { file: 'cli/commands/signing.ts', from: 'record.gap !== undefined && ', to: '' },
    killedBy: 'holds and lists tokens and peers',
  },
  {
    name: 'repository-on-unmounted-share',
    patch: { file: 'cli/systemd/install-backup.ts', from: '!options.allowsSameDisk', to: 'false' },
    killedBy: 'own file system only if a flag accepts that',
  },
  {
    name: 'restore-skips-recovery',
    patch: {
      file: 'state/home/backup/restore.ts',
      from: 'if (votingKey !== undefined)',
      to: 'if (false)',
    },
    killedBy: 'recovers the signatures of a validator whose keys came from elsewhere',
  },
  {
    name: 'restore-trusts-old-record',
    patch: {
      file: 'state/home/backup/restore.ts',
      from: 'votingKey = isUpdate ?',
      to: 'votingKey = isUpdate || exists(homePaths(home).signingRecord) ?',
    },
    killedBy: 'trusts no signing record that it finds',
  },
  {
    name: 'failed-restore-unmarks-home',
    patch: { file: 'state/home/backup/restore.ts', from: 'unmark = undefined', to: '' },
    killedBy: 'keeps a home refused if it fails after its first file',
  },
  {
    name: 'rotation-skips-recovery',
    patch: { file: 'state/home/signing-file.ts', from: 'distrustWaitingKeys(home)', to: '' },
    killedBy: 'keys that waited in a copy of the home recover',
  },
  {
    name: 'restore-loses-block-ages',
    patch: { file: 'state/home/backup/restore.ts', from: 'contents.blockAges ?? [0, 0]', to: '[]' },
    killedBy: 'and counts the blocks as new if the backup has none',
  },
  {
    name: 'backup-misses-a-value-file',
    patch: {
      file: 'state/storage/backup/database-copy.ts',
      from: 'mayHaveMissed(before, after) || ',
      to: '',
    },
    killedBy: 'takes another round if a value file came and went unseen',
  },
  {
    name: 'backup-reuses-by-name',
    patch: {
      file: 'state/storage/backup/file-copies.ts',
      from: ' && Math.abs(other.mtimeMs - mtimeMs) < precisionMs',
      to: '',
    },
    killedBy: 'reuses the files of an earlier or interrupted copy',
  },
  {
    name: 'linked-pages-truncated',
    patch: { file: 'state/storage/pages/page-files.ts', from: 'await this.#unshare(last)', to: '' },
    killedBy: 'keeps a linked page file when the node truncates its own',
  },
  {
    name: 'backup-replaces-lost-blocks',
    patch: { file: 'state/home/backup/backup.ts', from: 'requireNoLostBlocks(directory, database)', to: '' },
    killedBy: 'keeps the only copy of blocks that the home has lost',
  },
  {
    name: 'backup-trusts-name-and-size',
    patch: {
      file: 'state/home/backup/backup-database.ts',
      from: '!verified.has(line)',
      to: 'verified.size === 0',
    },
    killedBy: 'a damaged, truncated or missing file replaces no backup',
  },
  {
    name: 'backup-misses-the-last-value-file',
    patch: {
      file: 'state/storage/backup/verify-copy.ts',
      from: '[...ranges, listsFrom(next)]',
      to: 'ranges',
    },
    killedBy: 'a damaged, truncated or missing file replaces no backup',
  },
  {
    name: 'backup-replaces-lost-keys',
    patch: { file: 'state/home/backup/backup.ts', from: 'await requireNoLostFiles(draft, options)', to: '' },
    killedBy: 'keeps the only copy of keys, unless the home has retired them',
  },
  {
    name: 'backup-takes-an-empty-log',
    patch: { file: 'state/storage/backup/live-files.ts', from: '!this.#isRetiringLog ||', to: 'true ||' },
    killedBy: 'waits until a compaction has retired an empty log',
  },
  {
    name: 'backup-taken-for-home',
    patch: { file: 'cli/program.ts', from: "command.name() !== 'restore'", to: "command.name() === 'start'" },
    killedBy: 'is neither changed nor run by a command that expects a home',
  },
  {
    name: 'backup-ignores-interrupted-exchange',
    patch: { file: 'state/home/backup/backup.ts', from: 'await finishSwap(directory)', to: '' },
    killedBy: 'stays restorable and guarded after a crash at any rename',
  },
  {
    name: 'backup-leaves-no-reserve',
    patch: {
      file: 'state/storage/backup/room.ts',
      from: 'sizeBytes + this.#reserveBytes <=',
      to: 'sizeBytes <=',
    },
    killedBy: 'stops, and frees what it took, if the disk fills up meanwhile',
  },
  {
    name: 'failed-backup-keeps-its-draft',
    patch: {
      file: 'state/home/backup/destination.ts',
      from: '[old, draft, released]',
      to: '[old, released]',
    },
    killedBy: 'stops, and frees what it took, if the disk fills up meanwhile',
  },
] satisfies Mutant[]
