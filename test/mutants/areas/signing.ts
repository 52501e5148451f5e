// Double-sign protection, and recovery after a validator lost data (protocol D1 to D14).
import type { Mutant } from '../index.ts'

const record = 'state/storage/signing/signing-record.ts'
const gapEnd = 'node/replica/signing/recovery-decision.ts'

/** Keeps signing when a signature of its own key arrives that its record lacks. That guard would mask the mutants that use this. */
const heedless = {
  file: 'node/replica/signing/signing.ts',
  from: '  #halt({ kind, bytes }: SignedPayload): void {\n',
  to: '  #halt({ kind, bytes }: SignedPayload): void {\n    if (kind !== undefined) return\n',
}

export default [
  {
    name: 'halt-only-in-memory',
    patch: { file: record, from: 'await this.halt(reason, knownNumber)', to: 'this.#halted = reason' },
    killedBy: 'stops signing after a restart too, whichever node connects first',
  },
  {
    name: 'override-forgets-later-block',
    patch: { file: record, from: 'isDecidedAt(gap, height)', to: 'false' },
    killedBy: "a later block postpones the operator's override after a restart too",
  },
  {
    name: 'next-commitment-replaces-this-one',
    patch: { file: 'core/consensus/collecting.ts', from: 'commitment.height > height &&', to: 'false &&' },
    killedBy: 'a validator that resumes one block earlier than it had planned',
  },
  {
    name: 'followers-prove-no-height',
    patch: {
      file: 'node/replica/parts.ts',
      from: 'heightProofs?.onPeerHeight(peer, status.finalHeight)',
      to: '',
    },
    killedBy: 'an archive validator signs nothing while its follower has pruned the blocks since the',
  },
  {
    name: 'claim-counts-without-quorum',
    patch: { file: 'node/replica/peers/height-proofs.ts', from: 'if (!verified.ok)', to: 'if (false)' },
    killedBy: 'a finalization that lacks a quorum, or is of another block, proves nothing',
  },
  {
    name: 'unproven-claim-holds-for-ever',
    patch: { file: gapEnd, from: ' && situation.nowMs < quietEndOf(situation) + proofMs', to: '' },
    killedBy: 'an unproven claim delays a decision, and the advice to decide, until a fixed deadline',
  },
  {
    name: 'vote-before-sync',
    patch: [
      {
        file: record,
        from: 'await this.#write(() => this.#options.file.append(lines))',
        to: 'void this.#write(() => this.#options.file.append(lines)).catch(() => undefined)',
      },
      heedless,
    ],
    killedBy: 'releases a signature only after its entry is durable',
  },
  ...['proposal', 'pool-commitment', 'notarize', 'nullify'].map((kind) => ({
    name: `${kind}-not-persisted`,
    patch: [
      { file: record, from: 'number += 1\n', to: `if (request.kind !== '${kind}') number += 1\n` },
      { file: record, from: 'fresh.push(entry)', to: `if (request.kind !== '${kind}') fresh.push(entry)` },
      heedless,
    ],
    killedBy: 'gives the same signature for the same bytes',
  })),
  {
    name: 'write-overlaps-deletion',
    patch: {
      file: 'node/replica/blocks/held-batches.ts',
      from: 'if (this.#writing === undefined) return',
      to: 'return',
    },
    killedBy: 'a batch that is kept again during its deletion',
  },
  {
    name: 'saved-block-loses-its-batches',
    patch: { file: 'node/replica/restart.ts', from: '[...commitments, ...ofBlocks]', to: 'commitments' },
    killedBy: 'a restart keeps the batches of a saved block',
  },
  {
    name: 'proposal-lost-after-notarize',
    patch: {
      file: 'node/replica/voting/outputs.ts',
      from: "    this.#frames.push({ kind: 'block', block })\n",
      to: '',
    },
    killedBy: 'a block is on disk before the vote for it is signed',
  },
  {
    name: 'view-certificate-not-persisted',
    patch: {
      file: 'node/replica/voting/outputs.ts',
      from: "this.#frames.push({ kind: 'certificate', certificate: output.certificate })",
      to: '',
    },
    killedBy: 'the certificate that opened a view is on disk',
  },
  {
    name: 'restart-with-old-record',
    patch: [
      {
        file: record,
        from: 'if (number >= needed) return undefined',
        to: 'if (needed >= 0) return undefined',
      },
      // The record also halts itself, which would mask the mutant in a simulation.
      { file: record, from: 'if (databaseNumber <= this.number) return undefined', to: 'return undefined' },
      heedless,
    ],
    killedBy: 'tells an old copy by its number',
  },
  {
    name: 'signing-number-shared-the-next-write',
    patch: [
      {
        file: 'state/storage/chain-store.ts',
        from: 'this.store.write([put], { sync })',
        to: 'Promise.resolve()',
      },
      {
        file: 'state/storage/chain-store.ts',
        from: '    operations.push(...frames)\n',
        to: '    operations.push(...frames)\n    if (operations.length > 0) operations.push(putChecksummed(metaKeys.signingNumber, encodeNumber(this.#signingNumber)))\n',
      },
    ],
    killedBy: 'notes the signing number and never takes it back',
  },
  {
    name: 'key-in-use-not-heeded',
    patch: heedless,
    killedBy: 'stops signing when it comes with',
  },
  {
    name: 'commitment-made-ahead-forgotten',
    patch: [
      {
        file: 'node/replica/restart.ts',
        from: '[...ofHeight(own.commitments), ...ahead].map(trusted)',
        to: 'ofHeight(own.commitments).map(trusted)',
      },
      {
        file: 'node/replica/restart.ts',
        from: '    commitments: commitments.map(trusted),\n',
        to: '    commitments: [],\n',
      },
    ],
    killedBy: 'a restart restores the pool commitment that was made ahead',
  },
  {
    name: 'recorded-not-sent-again',
    patch: {
      file: 'node/replica/restart.ts',
      from: 'if (earlier.length === 0) return undefined',
      to: 'if (earlier.length >= 0) return undefined',
    },
    killedBy: 'a node with a new database finds its recorded signatures',
  },
  {
    name: 'awaited-blocks-not-made',
    patch: {
      file: 'node/replica/signing/awaited-blocks.ts',
      from: 'if (made.size >= blocksMax',
      to: 'if (made.size >= 0',
    },
    killedBy: 'blocks are due up to the height for which',
  },
  {
    name: 'needed-one-awaits-a-quorum',
    patch: { file: gapEnd, from: '(isNeeded && areWitnesses) || isEnough', to: 'isEnough' },
    killedBy: 'a validator that is needed goes on at its height',
  },
  {
    name: 'needed-one-skips-heights',
    patch: {
      file: gapEnd,
      from: '{ from: next, isSure: false }',
      to: '{ from: next + above, isSure: false }',
    },
    killedBy: 'a validator that is needed goes on at its height',
  },
  {
    name: 'one-height-kept',
    patch: {
      file: 'state/storage/signing/double-sign-protection.ts',
      from: 'const heightsKept = 3',
      to: 'const heightsKept = 1',
    },
    killedBy: 'keeps the file short, and forgets nothing',
  },
  {
    name: 'lost-commitment-kept',
    patch: {
      file: 'node/replica/voting/lost-commitments.ts',
      from: 'const quietMs = 60_000',
      to: 'const quietMs = Number.POSITIVE_INFINITY',
    },
    killedBy: 'one that nobody has is given up after a minute',
  },
  {
    name: 'nobody-asked-first',
    patch: {
      file: 'node/replica/signing/signing-gate.ts',
      from: "options.genesis.faultModel === 'synchronous'",
      to: 'true',
    },
    killedBy: 'a validator that reaches only followers signs after a minute',
  },
  {
    name: 'gap-ends-too-low',
    patch: { file: gapEnd, from: '{ from: next + above, isSure: true }', to: '{ from: next, isSure: true }' },
    killedBy: 'others that are a quorum end a gap at once',
  },
  {
    name: 'invented-height-believed',
    patch: [
      {
        file: gapEnd,
        from: 'from: next + above,',
        to: 'from: Math.max(next, ...[...reports.values()].map(({ final }) => final)) + above,',
      },
      { file: gapEnd, from: 'isWitness && final < next', to: 'isWitness' },
    ],
    killedBy: 'others that are a quorum end a gap at once',
  },
  {
    name: 'witness-reads-one-set',
    patch: {
      file: 'node/replica/signing/signing-gate.ts',
      from: 'nextRulesOf(genesis, state).every(',
      to: 'nextRulesOf(genesis, state).slice(0, 1).every(',
    },
    killedBy: 'a validator below its own votes is a witness only if',
  },
  {
    name: 'recovery-rules-mixed-across-sets',
    patch: {
      file: gapEnd,
      from: '!areQuorum(rules, able) && !(needsAll(rules, self) && able.length === others.length)',
      to: '!rules.every((each) => areQuorum([each], able) || (needsAll([each], self) && able.length === others.length))',
    },
    killedBy: 'only an operator ends a gap if D7 fits one of the two sets',
  },
  {
    name: 'held-signatures-not-recorded',
    patch: { file: record, from: 'of held ?? [])', to: 'of [])' },
    killedBy: 'is closed with the signatures that others hold',
  },
  {
    name: 'gap-name-ignored',
    patch: { file: record, from: 'gap?.name !== name ||', to: 'gap === undefined ||' },
    killedBy: 'is open until something that names it closes it',
  },
  {
    name: 'fork-left-ahead',
    patch: {
      file: 'simulation/operators/fork-choice.ts',
      from: 'finalizedTo(b) - finalizedTo(a)',
      to: 'finalizedTo(a) - finalizedTo(b)',
    },
    killedBy: 'after a fork the operators follow the side that is ahead',
  },
  {
    name: 'batch-lost-after-commitment',
    patch: {
      file: 'node/replica/voting/pool-commitments.ts',
      from: 'batches.keep(batch, height)',
      to: 'void batch',
    },
    killedBy: 'a batch that clients were answered for is kept as such on disk',
  },
  {
    name: 'discard-drops-signature-under-way',
    patch: [
      {
        file: 'state/storage/signing/signing-record.ts',
        from: '  discardCommitment(signature: Uint8Array): Promise<void> {\n',
        to: '  discardCommitment(signature: Uint8Array): Promise<void> {\n    const state = this.#content.state.clone()\n',
      },
      {
        file: 'state/storage/signing/signing-record.ts',
        from: '      const state = this.#content.state.clone()\n      state.discardCommitment',
        to: '      state.discardCommitment',
      },
    ],
    killedBy: 'a rewrite keeps a signature that was still being written',
  },
  {
    name: 'signer-asked-below-proven-height',
    patch: {
      file: 'node/replica/signing/shared-signing.ts',
      from: 'heightOfUnsigned(item) >= sets.provenFrom',
      to: 'heightOfUnsigned(item) + 1 >= sets.provenFrom',
    },
    killedBy: 'a validator whose home was lost signs nothing below the height of a later set',
  },
  {
    name: 'report-dated-on-arrival',
    patch: {
      file: 'node/replica/signing/signing-recovery.ts',
      from: '{ askedMs, final, isComplete',
      to: '{ askedMs: clock.elapsedMs(), final, isComplete',
    },
    killedBy: 'an answer that was requested within the quiet period does not close a gap',
  },
  {
    name: 'restart-keeps-batches-of-one-block',
    patch: {
      file: 'node/replica/restart.ts',
      from: "frames.flatMap((frame) => (frame.kind === 'block' ? frame.block.commitments : []))",
      to: "frames.find((frame) => frame.kind === 'block')?.block.commitments ?? []",
    },
    killedBy: 'a restart keeps the batches of every own commitment and saved block',
  },
  {
    name: 'signer-key-of-another-type-accepted',
    patch: {
      file: 'node/signer/tls.ts',
      from: 'if (found !== signerKey)',
      to: 'if (found !== undefined && found !== signerKey)',
    },
    killedBy: 'a node does not talk to a server whose key is of another type',
  },
  {
    name: 'sets-read-with-their-checksums',
    patch: { file: 'state/storage/set-records.ts', from: 'checked(store).iterate', to: 'store.iterate' },
    killedBy: 'a command that opens the bare database',
  },
] satisfies Mutant[]
