// Bugs of changing validators that are planted on purpose: a rule taken away at a time.
import type { PlantedBug } from './planted-bugs.ts'
import type { Change } from './planted-changes.ts'
import { handingOver } from './stages.ts'

const sets = 'replica/sets.ts'
const change = 'sequencing/set-change.ts'
const eras = 'sequencing/eras.ts'
const atHeight = 'return this.#periods.findLast(({ from }) => from <= height)?.rules'

export const setBugs: readonly (PlantedBug & { readonly changes: readonly Change[] })[] = [
  {
    name: 'set-a-height-early',
    wrong: 'a new validator set is in force at the next height',
    breaks: 'frames of two heights ahead are judged by the set that will count them',
    changes: [
      {
        file: 'chain/state.ts',
        from: 'const sets = { set: state.nextSet, nextSet: step.nextSet }',
        to: 'const sets = { set: step.nextSet, nextSet: step.nextSet }',
      },
      { file: sets, from: 'this.#periodOf(final + 2, nextSet)', to: 'this.#periodOf(final + 1, nextSet)' },
    ],
  },
  {
    name: 'next-height-by-this-set',
    wrong: 'frames of the next height are judged by the validators of this one',
    breaks: 'no node refuses an honest frame',
    changes: [
      { file: sets, from: atHeight, to: atHeight.replace('height)', 'Math.min(height, this.#final + 1))') },
    ],
  },
  {
    name: 'newest-set-for-all-heights',
    wrong: 'every height is judged by the newest validators',
    breaks: 'no node refuses an honest frame or block',
    changes: [{ file: sets, from: atHeight, to: 'return this.newest' }],
  },
  {
    name: 'sets-forgotten-at-restart',
    wrong: 'a restart begins with the validators of genesis',
    breaks: 'the set of a height follows from the blocks alone',
    changes: [
      { file: sets, from: 'stored, checkpoint, knownProtocol })', to: 'checkpoint, knownProtocol })' },
    ],
  },
  {
    name: 'request-taken-again',
    wrong: 'a request is valid whatever the number of the set in force',
    breaks: 'each request makes the next set, once',
    changes: [
      {
        file: change,
        from: 'if (number !== set.number + 1)',
        to: 'if (number > set.number + 1)',
      },
      { file: 'replica/blocks/useless-messages.ts', from: 'head.value.number > number', to: 'number >= 0' },
    ],
  },
  {
    name: 'last-block-not-due',
    wrong: 'an idle chain makes no block for the last height of a set',
    breaks: 'a new set comes into force without traffic',
    changes: [
      {
        file: 'replica/blocks/chain-head.ts',
        from: 'isBlockDue: set.number !== nextSet.number',
        to: 'isBlockDue: false',
      },
    ],
  },
  {
    name: 'leaver-commits-on',
    wrong: 'a validator makes a pool commitment for a height at which it has no power',
    breaks: 'no node refuses an honest frame',
    changes: [{ file: 'consensus/voting.ts', from: 'nextVoters.self !== undefined && ', to: '' }],
  },
  {
    name: 'set-of-a-notarized-block',
    wrong: 'the first valid block of a height decides the set, whichever becomes final',
    breaks: 'the set of a height follows from the final blocks alone',
    changes: [
      {
        file: 'replica/blocks/block-work.ts',
        from: 'this.#options.head.append(final, executed)',
        to: 'this.#options.head.append(final, executed, this.#executed.values().next().value)',
      },
      {
        file: 'replica/blocks/chain-head.ts',
        from: 'append(final: FinalBlock, executed: Executed)',
        to: 'append(final: FinalBlock, executed: Executed, first: Executed = executed)',
      },
      {
        file: 'replica/blocks/chain-head.ts',
        from: 'messages: content.messages,\n      convicted:',
        to: 'messages: first.content.messages,\n      convicted:',
      },
    ],
  },
  {
    name: 'thresholds-of-genesis',
    wrong: 'the powers are those of the height, and a quorum is that of genesis',
    breaks: 'agreement (6.1)',
    changes: [
      {
        file: 'codec/rules.ts',
        from: 'thresholdsOf(powers, faultModel)',
        to: 'thresholdsOf((first = arguments[0].number > 0 ? first : powers), faultModel)',
      },
      {
        file: 'codec/rules.ts',
        from: 'export function rulesOfSet',
        to: 'let first\nexport function rulesOfSet',
      },
    ],
  },
  {
    name: 'nobody-need-be-alive',
    wrong: 'a quorum may hand over to validators that are not there',
    breaks: 'liveness (6.6) after a change',
    changes: [
      { file: change, from: '    checkReady(whole, place) ??\n    checkAlive(whole, place) ??\n', to: '' },
    ],
  },
  {
    name: 'newcomers-alone-are-alive',
    wrong: 'a request needs no quorum of the new set that is alive, only newcomers that are',
    breaks: 'liveness (6.6) after a change',
    changes: [{ file: change, from: '    checkAlive(whole, place) ??\n', to: '' }],
  },
  {
    name: 'leaver-off-too-early',
    wrong: 'a validator that left is told to stop as soon as it has the last block of its time',
    breaks: 'liveness (6.6): nobody else may have the votes that made this block final',
    stage: handingOver,
    changes: [{ file: 'replica/peers/leaving.ts', from: 'isNeeded = power < needed || ', to: 'isNeeded = ' }],
  },
  {
    name: 'era-window-one-short',
    wrong: 'messages of the oldest block that counts for an era do not count',
    breaks: 'exactly once (6.4)',
    changes: [{ file: eras, from: 'height - plan.eraBlocks + 1', to: 'height - plan.eraBlocks + 2' }],
  },
  {
    name: 'life-one-longer',
    wrong: 'a message may last for a whole era',
    breaks: 'exactly once (6.4)',
    changes: [
      {
        file: eras,
        from: 'lastHeight < height + plan.eraBlocks',
        to: 'lastHeight <= height + plan.eraBlocks',
      },
    ],
  },
]
