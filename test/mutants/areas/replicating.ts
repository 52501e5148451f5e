// The verdicts of `replicate`: a request's outcome, and the lag.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'applied-request-called-expired',
    patch: { file: 'client/sqlite/settling.ts', from: ' || (mustBeAbsent && wasApplied)', to: '' },
    killedBy: 'no facts make a request expire or be resent while a block may have it',
  },
  {
    name: 'unlisted-functions-allowed',
    patch: { file: 'client/sqlite/determinism.ts', from: 'return isBuiltIn ?', to: 'return false ?' },
    killedBy: 'a strict replica refuses the schemas of the vectors',
  },
  {
    name: 'request-found-by-number-only',
    patch: { file: 'client/sqlite/store.ts', from: 'row?.id === request.id ?', to: 'false ?' },
    killedBy: 'a request from another database finds its outcome by id',
  },
  {
    name: 'request-pruned-by-number',
    patch: {
      file: 'client/sqlite/store.ts',
      from: '(SELECT id FROM diseq_outcomes o CROSS JOIN diseq_requests USING (id)',
      to: '(SELECT id FROM diseq_requests o',
    },
    killedBy: 'a request from another database finds its outcome by id',
  },
  {
    name: 'expired-in-missing-blocks',
    patch: { file: 'client/sqlite/requests.ts', from: 'if (last < from) return false', to: 'return false' },
    killedBy: 'a request in blocks whose outcomes the database lacks',
  },
  {
    name: 'requests-pruned-with-the-snapshot',
    patch: {
      file: 'client/sqlite/store.ts',
      from: 'number = ?`, number - 1)',
      to: 'number = ?`, number)',
    },
    killedBy: 'a request in blocks whose outcomes the database lacks',
  },
  {
    name: 'forgotten-request-resent',
    patch: { file: 'client/sqlite/store.ts', from: 'blocksLeft > signedLifeBlocks', to: 'false' },
    killedBy: 'a request that nodes may have forgotten',
  },
  {
    name: 'locked-replica-looks-current',
    patch: { file: 'client/sqlite/replica.ts', from: ' && !this.#isLocked', to: '' },
    killedBy: 'a replica does not look current during an unfinished read',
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
    name: 'stale-signature-stored',
    patch: { file: 'client/sqlite/store.ts', from: 'if (!isStale) ', to: '' },
    killedBy: 'a request that has outlived its signature',
  },
  {
    name: 'cut-off-replica-looks-current',
    patch: { file: 'client/consumer/contact.ts', from: 'report.status.isReady !== false && ', to: '' },
    killedBy: 'a node that is cut off leaves the lag unknown',
  },
  {
    name: 'rollback-and-begin-unnoticed',
    patch: { file: 'client/sqlite/store.ts', from: ' && Number(count) === entries.length', to: '' },
    killedBy: 'a transaction that apply replaces with another',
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
    name: 'far-expiry-called-expired',
    patch: { file: 'client/sqlite/settling.ts', from: "searched === 'recent' && mayBeEarly", to: 'false' },
    killedBy: 'an imported request with a far expiry',
  },
  {
    name: 'outcomes-skip-pruned',
    patch: { file: 'client/sqlite/store.ts', from: 'Number(row.number) !== number', to: 'false' },
    killedBy: 'following outcomes fails at a pruned one',
  },
  {
    name: 'integers-bound-as-real',
    patch: { file: 'client/sqlite/bindings.ts', from: ' || Number.isSafeInteger(value)', to: '' },
    killedBy: 'a strict replica binds values as Python does',
  },
  {
    name: 'foreign-keys-left-to-the-driver',
    patch: { file: 'client/sqlite/strict.ts', from: "'foreign_keys = ON',", to: '' },
    killedBy: 'a strict replica turns on foreign keys',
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
] satisfies Mutant[]
