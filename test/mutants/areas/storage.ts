// Storage, repair and block sync.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'checkpoint-before-its-pages',
    patch: { file: 'state/storage/chain-store.ts', from: 'await this.store.pages.sync()\n', to: '' },
    killedBy: 'writes a checkpoint only after its pages are durable',
  },
  {
    name: 'signature-synced-twice',
    patch: {
      file: 'state/storage/signing/signing-record.ts',
      from: 'this.#options.file.append(lines)',
      to: 'this.#options.file.append(lines).then(() => this.#options.file.append(new Uint8Array()))',
    },
    killedBy: 'a message on an idle chain takes 5 hops',
  },
  {
    name: 'cleaned-page-lost',
    patch: {
      file: 'core/trie/stored-trie.ts',
      from: 'if (!this.#dead.has(id)) this.#reclaim(id, bytes)\n',
      to: '',
    },
    killedBy: 'cleans its log, which takes no more than twice',
  },
  {
    name: 'skipped-list-unchecked',
    patch: {
      file: 'state/storage/checked-store.ts',
      from: 'if (fault !== undefined) throw',
      to: 'if (fault !== undefined && key[0] !== kinds.skipped) throw',
    },
    killedBy: 'one changed bit in a record of the kind',
  },
  {
    name: 'reference-before-its-value',
    patch: {
      file: 'state/storage/level.ts',
      from: 'await Promise.all([earlier, appended])',
      to: 'await earlier',
    },
    killedBy: 'are synced before the database is given a reference to them',
  },
  {
    name: 'value-file-unsynced',
    patch: { file: 'state/storage/values/value-files.ts', from: 'await file.handle.datasync()\n', to: '' },
    killedBy: 'survive a loss of power at every step',
  },
  {
    name: 'value-file-deleted-in-use',
    patch: {
      file: 'state/storage/values/value-files.ts',
      from: '|| decodeReference(key, stored)?.file === file',
      to: '',
    },
    killedBy: 'keep their file until the last of them is deleted',
  },
  {
    name: 'index-reads-one-page',
    patch: {
      file: 'state/storage/message-index/run.ts',
      from: 'page < pageCount &&',
      to: 'page < Math.min(pageCount, low + 1) &&',
    },
    killedBy: 'finds ids that share their prefix across pages',
  },
  {
    name: 'index-changes-overlap',
    patch: {
      file: 'state/storage/message-index/message-index.ts',
      from: 'while (this.#changing !== undefined) await this.#changing\n',
      to: '',
    },
    killedBy: 'loses nothing if a block and pruning are written at the same time',
  },
  {
    name: 'pool-lost-in-repair',
    patch: {
      file: 'state/storage/old-database.ts',
      from: 'if (pooled !== undefined) batches.push(pooled)',
      to: 'if (pooled === null) batches.push(pooled)',
    },
    killedBy: 'of a database with a damaged table the whole blocks',
  },
  {
    name: 'old-database-ends-joining',
    patch: {
      file: 'node/replica/sync/disk-source.ts',
      from: 'if (others === undefined || !(error instanceof StorageError)) throw error',
      to: 'throw error',
    },
    killedBy: 'a node asks peers for what its damaged database cannot read',
  },
  {
    name: 'sync-not-verifying',
    patch: {
      file: 'node/replica/sync/open-sync.ts',
      from: 'const verified = verifier.verifyFinalBlock(received, undefined, isSelf)\n',
      to: 'const verified = { ok: verifier !== undefined, detail: "" }\n',
    },
    killedBy: 'block sync applies a block that a quorum finalized',
  },
  {
    name: 'sync-believed-claims',
    patch: {
      file: 'core/sync/block-sync.ts',
      from: 'finalHeight >= range.next &&',
      to: 'finalHeight >= range.end - 1 &&',
    },
    killedBy: 'a peer that claims heights that nobody has',
  },
  {
    name: 'sync-took-batches-in-any-order',
    patch: {
      file: 'node/replica/blocks/block-work.ts',
      from: 'batchIds.length !== final.batches.length || batchIds.some((id, at) => id !== final.batches[at]?.id)',
      to: 'batchIds.length !== final.batches.length',
    },
    killedBy: 'a synced block with a batch too few or too many',
  },
  {
    name: 'namespace-index-behind-claimed-the-end',
    patch: {
      file: 'node/process/api/namespace-view.ts',
      from: 'following === undefined && isComplete',
      to: 'following === undefined',
    },
    killedBy: 'an index that is behind serves what it has',
  },
  {
    name: 'namespace-count-included-pruned-messages',
    patch: {
      file: 'state/storage/namespaces/queries.ts',
      from: 'head.firstHeight >= view.firstHeight',
      to: 'true',
    },
    killedBy: 'a pruned node starts at its oldest block',
  },
  {
    name: 'missing-key-trusted',
    patch: { file: 'state/storage/checked-store.ts', from: '|| !this.isExpected(key) ||', to: '|| true ||' },
    killedBy: 'a missing record of the kind',
  },
  {
    name: 'missing-skipped-list-trusted',
    patch: {
      file: 'state/storage/chain-reader.ts',
      from: 'count !== messageCount',
      to: 'count < 0',
    },
    killedBy: 'a missing record of the kind',
  },
  {
    name: 'copy-not-compared',
    patch: {
      file: 'state/storage/leveldb/copies.ts',
      from: 'return this.#isComplete && hasCopy(key)',
      to: 'return false',
    },
    killedBy: 'shows that a namespace is missing',
  },
  {
    name: 'outdated-copies-trusted',
    patch: {
      file: 'state/storage/leveldb/copies.ts',
      from: '![metaKeys.tip, metaKeys.signingNumber].some(isAhead)',
      to: 'true',
    },
    killedBy: 'is ignored after an earlier release has run',
  },
  {
    name: 'bloom-filter-unverified',
    patch: { file: 'state/storage/leveldb/table.ts', from: '!isSound(layout.filter)', to: 'false' },
    killedBy: 'hide no key behind a wiped Bloom filter',
  },
  {
    name: 'pool-file-kept',
    patch: { file: 'state/storage/values/value-files.ts', from: 'file.isClosed = true\n', to: '' },
    killedBy: 'leave no file of the pool behind',
  },
  {
    name: 'index-tie-restored-twice',
    patch: {
      file: 'state/storage/message-index/repair.ts',
      from: 'prefix === gap.low || prefix === gap.high',
      to: 'false',
    },
    killedBy: 'gets any set of pages of a run back',
  },
  {
    name: 'trie-rewritten-within-a-block',
    patch: {
      file: 'node/process/history/trie-repair.ts',
      from: 'while (!this.#isSaved && !this.#isClosed) await pause(1)\n',
      to: '',
    },
    killedBy: 'holds its rewrite back',
  },
  {
    name: 'ready-without-own-blocks',
    patch: {
      file: 'node/process/health/lost-blocks.ts',
      from: 'Math.max(sources.old?.tip.height ?? 0, ...voted)',
      to: 'Math.max(0, ...voted)',
    },
    killedBy: 'is not ready until it has the blocks of its damaged database',
  },
  {
    name: 'pruning-stopped-by-damage',
    patch: {
      file: 'state/storage/pruning.ts',
      from: 'unlessDamaged(() => store.valueOf(key, stored))',
      to: 'store.valueOf(key, stored)',
    },
    killedBy: 'pruning deletes damaged blocks',
  },
  {
    name: 'merge-outlives-a-repair',
    patch: {
      file: 'state/storage/message-index/message-index.ts',
      from: 'this.#merge?.inputs.includes(segment)',
      to: 'false',
    },
    killedBy: 'restarts a merge whose input is repaired',
  },
  {
    name: 'lookup-outlives-a-repair',
    patch: {
      file: 'state/storage/message-index/message-index.ts',
      from: 'this.#rewritten.set(run, rewriting)\n',
      to: '',
    },
    killedBy: 'restarts a lookup whose run is repaired',
  },
  {
    name: 'lost-ids-taken-for-pruned',
    patch: { file: 'state/storage/chain-repair.ts', from: 'isKept || height', to: 'height' },
    killedBy: 'ids that are lost rather than pruned',
  },
  {
    name: 'outdated-copy-of-a-large-value',
    patch: {
      file: 'state/storage/leveldb/copies.ts',
      from: '[checksumOf, hashedChecksum]',
      to: '[checksumOf]',
    },
    killedBy: 'does not stand in for an intact value',
  },
] satisfies Mutant[]
