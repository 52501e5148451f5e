// Changes of the validator set.
import type { Mutant } from '../index.ts'

const sets = 'node/replica/validator-sets.ts'
const setChange = 'core/sequencing/set-change.ts'

export default [
  {
    name: 'set-a-height-early',
    patch: [
      {
        file: 'core/chain/state.ts',
        from: 'const sets = { set: state.nextSet, nextSet: step.nextSet }',
        to: 'const sets = { set: step.nextSet, nextSet: step.nextSet }',
      },
      { file: sets, from: 'this.#periodOf(final + 2, nextSet)', to: 'this.#periodOf(final + 1, nextSet)' },
    ],
    killedBy: 'is in force from X+2 on',
  },
  {
    name: 'next-height-by-this-set',
    patch: {
      file: sets,
      from: 'return this.#periods.findLast(({ from }) => from <= height)?.rules',
      to: 'return this.#periods.findLast(({ from }) => from <= Math.min(height, this.#final + 1))?.rules',
    },
    killedBy: 'knows the two heights above the last block',
  },
  {
    name: 'newest-set-for-all-heights',
    patch: {
      file: sets,
      from: 'return this.#periods.findLast(({ from }) => from <= height)?.rules',
      to: 'return this.newest',
    },
    killedBy: 'knows the two heights above the last block',
  },
  {
    name: 'sets-forgotten-at-restart',
    patch: {
      file: sets,
      from: 'stored, served, checkpoint, knownProtocol })',
      to: 'checkpoint, knownProtocol })',
    },
    killedBy: 'holds after a restart, at every height around it',
  },
  {
    name: 'request-taken-again',
    patch: [
      { file: setChange, from: 'if (number !== set.number + 1)', to: 'if (number > set.number + 1)' },
      {
        file: 'node/replica/blocks/useless-messages.ts',
        from: 'head.value.number > number',
        to: 'number >= 0',
      },
    ],
    killedBy: '(a) has the number after that of the set',
  },
  {
    name: 'last-block-not-due',
    patch: {
      file: 'node/replica/blocks/chain-head.ts',
      from: 'isBlockDue: set.number !== nextSet.number',
      to: 'isBlockDue: false',
    },
    killedBy: 'a block is due without traffic exactly at the last height',
  },
  {
    name: 'outgoing-commits-on',
    patch: { file: 'core/consensus/voting.ts', from: 'nextVoters.self !== undefined && ', to: '' },
    killedBy: 'not by a validator without power at that height',
  },
  {
    name: 'set-of-a-notarized-block',
    patch: [
      {
        file: 'node/replica/blocks/block-work.ts',
        from: 'this.#options.head.append(final, executed)',
        to: 'this.#options.head.append(final, executed, this.#executed.values().next().value)',
      },
      {
        file: 'node/replica/blocks/chain-head.ts',
        from: 'append(final: FinalBlock, executed: Executed)',
        to: 'append(final: FinalBlock, executed: Executed, first: Executed = executed)',
      },
      {
        file: 'node/replica/blocks/chain-head.ts',
        from: 'messages: content.messages,\n      convicted:',
        to: 'messages: first.content.messages,\n      convicted:',
      },
    ],
    killedBy: 'a change request in a valid block that does not become final',
  },
  {
    name: 'thresholds-of-genesis',
    patch: [
      {
        file: 'core/codec/rules.ts',
        from: 'thresholdsOf(powers, faultModel)',
        to: 'thresholdsOf((first = arguments[0].number > 0 ? first : powers), faultModel)',
      },
      {
        file: 'core/codec/rules.ts',
        from: 'export function rulesOfSet',
        to: 'let first\nexport function rulesOfSet',
      },
    ],
    killedBy: 'takes the quorum of each height from the powers',
  },
  {
    name: 'nobody-need-be-alive',
    patch: {
      file: setChange,
      from: '    checkReady(whole, changeContext) ??\n    checkAlive(whole, changeContext) ??\n',
      to: '',
    },
    killedBy: '(d) needs the word of every incoming validator',
  },
  {
    name: 'incoming-alone-are-alive',
    patch: { file: setChange, from: '    checkAlive(whole, changeContext) ??\n', to: '' },
    killedBy: '(e) needs a quorum of the new set alive',
  },
  {
    name: 'outgoing-off-too-early',
    patch: {
      file: 'node/replica/peers/leaving.ts',
      from: 'isNeeded = power < needed || ',
      to: 'isNeeded = ',
    },
    killedBy: 'an outgoing validator may stop once enough others',
  },
] satisfies Mutant[]
