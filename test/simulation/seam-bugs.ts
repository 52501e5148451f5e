// Bugs that show where abilities of a node meet: a rule taken away at a time. Each was a fault of a release, or is the
// nearest thing to one.
import type { PlantedBug } from './planted-bugs.ts'
import type { Change } from './planted-changes.ts'
import { comingBack, floodOfNamespaces, seam, signing } from './stages.ts'

const record = 'storage/signing/signing-record.ts'
const gapEnd = 'replica/peers/gap-end.ts'
const lostDatabase = signing('a database is lost while the others restart', [1, 1, 1])

export const seamBugs: readonly (PlantedBug & { readonly changes: readonly Change[] })[] = [
  {
    name: 'recorded-not-sent-again',
    wrong: 'a node with a new database does not hear of what its record has for a later height',
    breaks: 'liveness (6.6): the others wait for a signature that was made and never sent',
    stage: lostDatabase,
    changes: [
      {
        file: 'replica/restart.ts',
        from: 'if (earlier.length === 0) return undefined',
        to: 'if (earlier.length >= 0) return undefined',
      },
    ],
  },
  {
    name: 'awaited-blocks-not-made',
    wrong: 'nobody makes the blocks for which a validator waits after it lost its record',
    breaks: 'liveness (6.6): on an idle chain it never signs again',
    changes: [
      {
        file: 'replica/peers/awaited-blocks.ts',
        from: 'if (made.size >= blocksMax',
        to: 'if (made.size >= 0',
      },
    ],
  },
  {
    name: 'pool-lost-in-repair',
    wrong: 'a repair leaves the waiting messages in the damaged database',
    breaks: 'an accepted message becomes final (6.4)',
    changes: [
      {
        file: 'storage/old-database.ts',
        from: 'if (pooled !== undefined) batches.push(pooled)',
        to: 'if (pooled === null) batches.push(pooled)',
      },
    ],
  },
  {
    name: 'move-opens-a-gap',
    wrong: 'a record that moved counts as one that may lack signatures',
    breaks: 'a validator that moves signs on at once',
    stage: signing('one moves', [1]),
    changes: [{ file: record, from: '(isWhole ? undefined : newGap(undecided))', to: 'newGap(undecided)' }],
  },
  {
    name: 'needed-one-awaits-a-quorum',
    wrong: 'only a quorum of others closes a gap, also where the others are none',
    breaks: 'liveness (6.6) by D8',
    stage: signing('one starts over', [1, 1, 1], { isBusy: false }),
    changes: [{ file: gapEnd, from: '(isNeeded && areWitnesses) || isEnough', to: 'isEnough' }],
  },
  {
    name: 'needed-one-skips-heights',
    wrong: 'a validator signs only from a height that nobody can reach without it',
    breaks: 'liveness (6.6) by D8 and D9',
    stage: signing('one starts over', [1], { isBusy: false }),
    changes: [
      { file: gapEnd, from: '{ from: next, isSure: false }', to: '{ from: next + above, isSure: false }' },
    ],
  },
  {
    name: 'one-height-kept',
    wrong: 'the record forgets the votes of a height with its first signature for the next',
    breaks: 'liveness (6.6) by D3',
    stage: lostDatabase,
    changes: [
      {
        file: 'storage/signing/signing-rules.ts',
        from: 'const heightsKept = 3',
        to: 'const heightsKept = 1',
      },
    ],
  },
  {
    name: 'lost-commitment-kept',
    wrong: 'a pool commitment whose batches nobody has is never given up',
    breaks: 'liveness (6.6) by D11',
    stage: signing('a database is lost with a batch that nobody else has', [1, 1, 1], { isBusy: false }),
    changes: [
      {
        file: 'replica/voting/lost-commitments.ts',
        from: 'const quietMs = 60_000',
        to: 'const quietMs = Number.POSITIVE_INFINITY',
      },
    ],
  },
  {
    name: 'nobody-asked-first',
    wrong: 'a validator signs after its start without asking what it signed before',
    breaks: 'no honest validator contradicts itself (6.2) by D6',
    stage: signing('the keys alone are restored', [1, 1, 1]),
    changes: [
      { file: 'replica/peers/standing.ts', from: "options.genesis.faultModel === 'synchronous'", to: 'true' },
    ],
  },
  {
    name: 'gap-ends-too-low',
    wrong: 'after a gap a validator signs at the height that the others work on',
    breaks: 'no honest validator contradicts itself (6.2) by D7',
    stage: signing('a record is lost in a power cut', [1, 1, 1, 1], { trouble: 'liar' }),
    changes: [
      { file: gapEnd, from: '{ from: next + above, isSure: true }', to: '{ from: next, isSure: true }' },
    ],
  },
  {
    name: 'invented-height-believed',
    wrong: 'after a gap a validator waits for a height that a liar told it',
    breaks: 'liveness (6.6) by D7',
    stage: signing('a record is lost', [1, 1, 1, 1, 1], { isBusy: false, trouble: 'liar' }),
    changes: [
      {
        file: gapEnd,
        from: 'from: next + above,',
        to: 'from: Math.max(next, ...[...told.values()].map(({ final }) => final)) + above,',
      },
      { file: gapEnd, from: 'isWitness && final < next', to: 'isWitness' },
    ],
  },
  {
    name: 'held-signatures-not-recorded',
    wrong: 'a needed validator does not take the signatures that others have into its new record',
    breaks: 'no honest validator contradicts itself (6.2) by D8',
    stage: signing('a record is lost', [1, 1, 1]),
    changes: [{ file: record, from: 'of held ?? [])', to: 'of [])' }],
  },
  {
    name: 'gap-name-ignored',
    wrong: 'an answer about an earlier gap closes the present one',
    breaks: 'no honest validator contradicts itself (6.2) by D10',
    stage: signing('a signer with two nodes loses its record twice', [1, 1, 1, 1]),
    changes: [{ file: record, from: 'gap?.name !== name ||', to: 'gap === undefined ||' }],
  },
  {
    name: 'fork-left-ahead',
    wrong: 'after a fork the operators follow the side that is behind',
    breaks: 'liveness (6.6) by X3',
    stage: seam('fork'),
    changes: [
      {
        file: 'simulation/operators/fork-choice.ts',
        from: 'finalizedTo(b) - finalizedTo(a)',
        to: 'finalizedTo(a) - finalizedTo(b)',
      },
    ],
  },
  {
    name: 'absent-for-ever',
    wrong: 'an absent validator commits no earlier than others',
    breaks: 'a distant validator that was away leads again (K3)',
    stage: comingBack,
    changes: [{ file: 'consensus/collecting.ts', from: 'if (!isAbsent || due', to: 'if (true || due' }],
  },
  {
    name: 'shares-by-namespace-alone',
    wrong: 'a full block is shared among namespaces, whichever node took them',
    breaks: 'a flood does not delay what other nodes took (K2)',
    stage: floodOfNamespaces,
    changes: [
      {
        file: 'sequencing/block-shares.ts',
        from: 'return keys.has(author) ? author : undefined',
        to: 'return undefined',
      },
    ],
  },
  {
    name: 'skipped-list-unchecked',
    wrong: 'the checksum of the list of skipped messages is not compared',
    breaks: 'a final block has one content (6.1)',
    stage: seam('flipped bits'),
    changes: [
      {
        file: 'storage/checked-store.ts',
        from: 'if (fault !== undefined) throw',
        to: 'if (fault !== undefined && key[0] !== kinds.skipped) throw',
      },
    ],
  },
  {
    name: 'old-database-ends-joining',
    wrong: 'an error of the database under repair ends a node that joins an era',
    breaks: 'peers send what a repair cannot read',
    stage: seam('era borders'),
    changes: [
      {
        file: 'replica/peers/disk-source.ts',
        from: 'if (others === undefined || !(error instanceof StorageError)) throw error',
        to: 'throw error',
      },
    ],
  },
]
