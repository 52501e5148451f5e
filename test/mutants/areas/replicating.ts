// The verdicts of `replicate`: a request's outcome, and the lag.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'programs-connection-stays-writable',
    patch: { file: 'client/sqlite/connections.ts', from: 'setQueryOnly(given, 1)', to: '' },
    killedBy: 'is read-only until the last replica that runs on it has closed',
  },
  {
    name: 'version-0-loses-the-request-header',
    patch: { file: 'client/sqlite/rules.ts', from: 'envelopeContentOf(entry.data)', to: 'entry.content' },
    killedBy: 'apply sees it only at version 0',
  },
  {
    name: 'locked-replica-looks-current',
    patch: { file: 'client/sqlite/replica.ts', from: ' && !this.#isLocked', to: '' },
    killedBy: 'and does not look current meanwhile',
  },
  {
    name: 'replica-without-nodes-looks-current',
    patch: { file: 'client/sqlite/replica.ts', from: 'this.#hasNode && ', to: '' },
    killedBy: 'the lag is unknown while all nodes are down',
  },
  {
    name: 'closed-client-fails-a-range',
    patch: { file: 'client/sqlite/replica.ts', from: "error.code === 'aborted'", to: 'false' },
    killedBy: 'a replica closes with its client',
  },
  {
    name: 'contact-before-its-page',
    patch: { file: 'client/consumer/contact.ts', from: 'page === undefined || !this.hasNode', to: 'true' },
    killedBy: 'the lag is unknown while all nodes are down',
  },
  {
    name: 'contact-with-a-lagging-node',
    patch: { file: 'client/consumer/contact.ts', from: 'report.height >= this.#height() && ', to: '' },
    killedBy: 'does not make it current',
  },
  {
    name: 'cut-off-replica-looks-current',
    patch: { file: 'client/consumer/contact.ts', from: ' && isReady(report)', to: '' },
    killedBy: 'a node that is cut off leaves the lag unknown',
  },
  {
    name: 'rollback-and-begin-unnoticed',
    patch: [
      { file: 'client/sqlite/store.ts', from: 'this.#requireAllWritten(after, entries)', to: '' },
      { file: 'client/sqlite/strict.ts', from: "this.#sql.db.exec('RELEASE diseq_guard')", to: '' },
    ],
    killedBy: 'a transaction that apply replaces with another',
  },
  {
    name: 'commit-and-begin-unnoticed',
    patch: { file: 'client/sqlite/strict.ts', from: "this.#sql.db.exec('RELEASE diseq_guard')", to: '' },
    killedBy: 'a transaction that apply replaces with another',
  },
  {
    name: 'rollback-of-earlier-outcomes-unnoticed',
    patch: { file: 'client/sqlite/store.ts', from: ' && Number(count) === entries.length', to: '' },
    killedBy: 'a rollback to the savepoint of an earlier message',
  },
  {
    name: 'far-expiry-signed',
    patch: { file: 'client/sqlite/requests.ts', from: 'expiresAt > height + signedLifeBlocks', to: 'false' },
    killedBy: 'an expiry at which its signature would not count',
  },
  {
    name: 'expiry-judged-by-a-stale-height',
    patch: { file: 'client/sqlite/requests.ts', from: 'height = item.height', to: 'void item' },
    killedBy: 'an expiry counts from the latest block',
  },
  {
    name: 'earlier-namespaces-refused-at-a-restart',
    patch: { file: 'client/sqlite/store.ts', from: 'cursor.from > this.#to', to: 'false' },
    killedBy: 'the step before a change of namespaces ends',
  },
  {
    name: 'integers-bound-as-real',
    patch: { file: 'client/sqlite/bindings.ts', from: ' || Number.isSafeInteger(value)', to: '' },
    killedBy: 'a replica binds values as Python does',
  },
  {
    name: 'half-an-emoji-read',
    patch: { file: 'client/connect/json.ts', from: ' || !value.isWellFormed()', to: '' },
    killedBy: 'readJson gives the values of the vectors',
  },
  {
    name: 'new-namespaces-start-within-a-block',
    patch: { file: 'client/sqlite/store.ts', from: ' + Math.sign(cursor.next.index)', to: '' },
    killedBy: 'namespaces change at a block in which apply has failed',
  },
  {
    name: 'unlisted-functions-allowed',
    patch: { file: 'client/sqlite/functions.ts', from: '!allowed.has(name) &&', to: 'false &&' },
    killedBy: 'a replica stops at the statements of the vectors',
  },
  {
    name: 'temp-table-allowed',
    patch: { file: 'client/sqlite/strict.ts', from: 'this.#mayConfigure ||=', to: 'this.#mayConfigure &&=' },
    killedBy: "a replica's own connection refuses the same statements",
  },
  {
    name: 'foreign-keys-left-to-the-driver',
    patch: { file: 'client/sqlite/strict.ts', from: 'foreign_keys: 1,', to: '' },
    killedBy: 'a replica turns on foreign keys',
  },
  {
    name: 'last-rowid-depends-on-the-page',
    patch: {
      file: 'client/sqlite/store.ts',
      from: 'INTO diseq_outcomes SELECT * FROM diseq_outcomes WHERE number = ?',
      to: 'INTO diseq_outcomes SELECT * FROM diseq_outcomes WHERE 0 = ?',
    },
    killedBy: 'do not depend on where pages end',
  },
  {
    name: 'rowids-left-to-vacuum',
    patch: { file: 'client/sqlite/strict.ts', from: 'keepRowids(this.#sql)', to: '' },
    killedBy: 'VACUUM renumbers no row',
  },
  {
    name: 'outer-read-unnoticed',
    patch: {
      file: 'client/sqlite/connections.ts',
      from: 'if (hasRead(given)) throw',
      to: 'if (false) throw',
    },
    killedBy: "rules that use the program's connection are refused",
  },
  {
    name: 'wal-left-behind',
    patch: { file: 'client/sqlite/store.ts', from: 'checkpoint(this.#sql) ||', to: 'true ||' },
    killedBy: 'a replica leaves an empty WAL',
  },
  {
    name: 'repeated-key-applied',
    patch: { file: 'client/sqlite/rules.ts', from: 'return repeatOutcome', to: '' },
    killedBy: 'although it is repeated from an empty file',
  },
  {
    name: 'key-lost-at-a-rotation',
    patch: {
      file: 'client/sqlite/rules.ts',
      from: 'sender, owner: this.ownerOf(sender)',
      to: 'sender, owner: null',
    },
    killedBy: "a key holds across an owner's signing keys",
  },
  {
    name: 'replica-starts-without-owner',
    patch: { file: 'client/sqlite/replicate.ts', from: 'program.version > 0 &&', to: 'false &&' },
    killedBy: 'a replica that knows requests needs the option owner',
  },
  {
    name: 'header-read-at-version-0',
    patch: { file: 'client/sqlite/rules.ts', from: 'this.#version > 0 ?', to: 'true ?' },
    killedBy: 'only from version 1',
  },
  {
    name: 'unknown-version-applied',
    patch: { file: 'client/sqlite/rules.ts', from: 'version > this.#program.version', to: 'false' },
    killedBy: 'a replica starts only at a version that it knows',
  },
  {
    name: 'tables-not-compared',
    patch: { file: 'client/sqlite/compare.ts', from: 'tables === last.tables', to: 'true' },
    killedBy: 'are equal only if their tables are',
  },
  {
    name: 'stale-lag-reported',
    patch: { file: 'client/sqlite/replica.ts', from: 'latest - item.height', to: '0' },
    killedBy: 'a lag that has waited behind apply',
  },
  {
    name: 'earlier-request-found-by-number-only',
    patch: {
      file: 'client/sqlite/earlier-requests.ts',
      from: 'this.#id, this.#searched)',
      to: 'this.#id, last)',
    },
    killedBy: 'an earlier request from another database finds its outcome by id',
  },
  {
    name: 'earlier-request-expired-in-missing-blocks',
    patch: { file: 'client/sqlite/requests.ts', from: ' || earlier.mayBePruned(this.#sql)', to: '' },
    killedBy: 'an earlier request from another database finds its outcome by id',
  },
  {
    name: 'outcomes-skip-pruned',
    patch: { file: 'client/sqlite/queries.ts', from: 'Number(rows[0].number) !== after + 1', to: 'false' },
    killedBy: 'following outcomes fails at a pruned one',
  },
] satisfies Mutant[]
