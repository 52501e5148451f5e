// Mutants that break what the specification assumes (spec/README.md), and those that need more than 64 views.
import type { Mutant } from '../index.ts'

const verify = 'node/network/frames/verify.ts'
const limits = 'node/network/frames/forwarding-limits.ts'
const quorum = 'core/quorum/quorum.ts'
const fromGossip = 'no node admits a forged frame from gossip'
const whenSynchronous = 'no node admits a forged frame in the synchronous model'
const fromReplies = 'no node takes a forged frame, final block or link from a reply'
const inTime = 'what one validator forwards, the others have within D'

export default [
  {
    name: 'justification-not-verified',
    patch: {
      file: verify,
      from: 'return firstFault(justification, (certificate) => this.#faultOfCertificate(certificate))',
      to: 'return undefined',
    },
    killedBy: fromGossip,
  },
  {
    name: 'cache-ignores-statement',
    patch: { file: 'node/network/frames/signatures.ts', from: 'this.#textOf(signed)', to: "''" },
    killedBy: whenSynchronous,
  },
  {
    name: 'cache-ignores-key',
    patch: { file: 'node/network/frames/signatures.ts', from: '{publicKey}/', to: '{0}/' },
    killedBy: 'a final block, with or without a given validator set',
  },
  {
    name: 'nullification-below-quorum',
    patch: {
      file: verify,
      from: 'if (!isQuorum(thresholds, power))',
      to: "if (certificate.kind !== 'nullification' && !isQuorum(thresholds, power))",
    },
    killedBy: 'no node admits a forged nullification',
  },
  {
    name: 'synced-finalization-not-verified',
    patch: { file: verify, from: 'this.#faultOfCertificate(finalization, judges) ??', to: '' },
    killedBy: fromReplies,
  },
  {
    name: 'link-not-verified',
    patch: {
      file: verify,
      from: 'const fault = this.#faultOfCertificate(certificate, { rules, areExact: true })',
      to: 'const fault = undefined',
    },
    killedBy: fromReplies,
  },
  {
    name: 'a-third-may-fail',
    patch: [
      { file: quorum, from: '(powerTotal - 1) /', to: 'powerTotal /' },
      { file: quorum, from: 'if (2 * quorum - powerTotal <= lyingMax)', to: 'if (lyingMax < 0)' },
    ],
    killedBy: 'two quorums share an honest validator',
  },
  {
    name: 'strong-is-a-majority',
    patch: {
      file: quorum,
      from: 'lyingMax: faultyMax, quorum, strong }',
      to: 'lyingMax: faultyMax, quorum, strong: quorum }',
    },
    killedBy: 'a synchronous quorum has an honest validator',
  },
  {
    name: 'no-delay-bound',
    patch: { file: 'core/codec/limits.ts', from: 'deltaMsBounds = [250,', to: 'deltaMsBounds = [0,' },
    killedBy: 'only the synchronous model has a delay, of a second',
  },
  {
    name: 'strong-notarization-not-admitted',
    patch: { file: limits, from: "synchronous?.isStrong(certificate) ? '/strong' : ''", to: "''" },
    killedBy: inTime,
  },
  {
    name: 'second-proposal-not-admitted',
    patch: { file: limits, from: 'const blocksMax = 2', to: 'const blocksMax = 1' },
    killedBy: 'a validator that gets one of two conflicting proposals',
  },
  {
    name: 'witness-below-its-votes',
    patch: {
      file: 'node/replica/signing/signing-gate.ts',
      from: 'return isNeeded ? context.height : 0',
      to: 'return context.height',
    },
    killedBy: 'a node counts as a witness exactly if it is one in the specification',
  },
  {
    name: 'append-not-synced',
    patch: { file: 'state/storage/signing/record-file.ts', from: 'await handle.datasync()\n', to: ';\n' },
    killedBy: 'resolves a write only after its syncs have ended',
  },
  {
    name: 'append-not-written-through',
    patch: { file: 'state/storage/signing/record-file.ts', from: ' | syncFlag', to: '' },
    killedBy: 'appends with one synchronized write in the thread pool',
  },
  {
    name: 'inherited-record-not-synced',
    patch: {
      file: 'state/storage/signing/signing-record.ts',
      from: 'options.file.sync?.()',
      to: 'undefined',
    },
    killedBy: 'is synced when a record is opened',
  },
  {
    name: 'compaction-not-awaited',
    patch: {
      file: 'state/storage/signing/signing-record.ts',
      from: 'await this.#replace(content)',
      to: 'void this.#replace(content)',
    },
    killedBy: 'has its first signature on disk when the call resolves',
  },
  {
    name: 'lower-signature-reopens-heights',
    patch: {
      file: 'state/storage/signing/double-sign-protection.ts',
      from: 'if (subject.height <= this.#top) return',
      to: '',
    },
    killedBy: 'never reopens a height, whatever is signed',
  },
  {
    name: 'voter-examines-64-views',
    patch: {
      file: 'core/consensus/voting.ts',
      from: 'below >= 0; below--',
      to: 'below >= Math.max(0, proposed.view - 64); below--',
    },
    killedBy: 'needs a certificate of every earlier view',
  },
  {
    name: 'new-block-over-a-notarization',
    patch: {
      file: 'core/consensus/voting.ts',
      from: 'view?.nullification === undefined) return false',
      to: '(view?.nullification ?? view?.notarization) === undefined) return false',
    },
    killedBy: 'no validator votes for a proposal that the certificates do not justify',
  },
  {
    name: 'old-views-count-as-nullified',
    patch: {
      file: 'core/consensus/voting.ts',
      from: 'view?.nullification === undefined) return false',
      to: 'view?.nullification === undefined && below >= proposed.view - 64) return false',
    },
    killedBy: 'a block that was notarized more than 64 views ago still rules out a new one',
  },
  {
    name: 'restored-proposal-too-large',
    patch: { file: 'node/replica/restart.ts', from: '.slice(-maxJustification)', to: '' },
    killedBy: 'a leader that restarts in a late view sends a proposal that others accept',
  },
  {
    name: 'listing-outlasts-an-invalid-block',
    patch: {
      file: 'node/network/frames/signatures.ts',
      from: 'return check() ? wanted : []\n    } finally {\n      this.#collecting = undefined',
      to: 'if (!check()) return []\nthis.#collecting = undefined\nreturn wanted\n} finally {',
    },
    killedBy: 'signatures are verified again after a block was listed',
  },
  {
    name: 'unknown-validator-proves-lag',
    patch: {
      file: 'node/network/frames/admission.ts',
      from: 'if (!verified.ok) return this.#rejectUnlessUnknownSet(from, verified)',
      to: "if (provesLag && verified.rejected === 'unknown-set') this.#relevance.reportAhead(frame, from)\nif (!verified.ok) return this.#rejectUnlessUnknownSet(from, verified)",
    },
    killedBy: 'reports no height on a signature by a validator that it does not know yet',
  },
  {
    name: 'thread-reuses-job-ids',
    patch: {
      file: 'node/threads/verifying-thread.ts',
      from: 'const id = this.#nextId++',
      to: 'const id = this.#pending.size',
    },
    killedBy: 'a call that starts between two answers of the thread gets its own findings',
  },
  {
    name: 'record-sync-ignores-symlink',
    patch: {
      file: 'state/storage/signing/record-file.ts',
      from: 'dirname(behindLinks(this.#path))',
      to: 'dirname(this.#path)',
    },
    killedBy: 'syncs the folder that holds the file, not that of a symlink to it',
  },
] satisfies Mutant[]
