// Voting rules of the default fault model.
import type { Mutant } from '../index.ts'

const voting = 'core/consensus/voting.ts'
const proposing = 'core/consensus/proposing.ts'

/** The signing record enforces the same rule as the core, and would mask the mutant in a simulation. */
const bothOfOneView = {
  file: 'state/storage/signing/double-sign-protection.ts',
  from: 'if (other === undefined) return',
  to: 'if (other === undefined || other !== undefined) return',
}

export default [
  {
    name: 'quorum-off-by-one',
    patch: [
      {
        file: 'core/quorum/quorum.ts',
        from: 'powerTotal - faultyMax\n',
        to: 'Math.max(1, powerTotal - faultyMax - 1)\n',
      },
      {
        file: 'core/quorum/quorum.ts',
        from: 'if (2 * quorum - powerTotal <= lyingMax)',
        to: 'if (lyingMax < 0)',
      },
    ],
    killedBy: 'a quorum begins with exactly Q',
  },
  {
    name: 'nullify-after-finalize',
    patch: [
      { file: voting, from: 'view.own.finalize !== undefined || view.own.nullify', to: 'view.own.nullify' },
      bothOfOneView,
    ],
    killedBy: 'nullify(v) is never sent after finalize',
  },
  {
    name: 'finalize-after-nullify',
    patch: [{ file: voting, from: ' || own.nullify || own.finalize', to: ' || own.finalize' }, bothOfOneView],
    killedBy: 'unless nullify(v) was sent',
  },
  {
    name: 'restored-notarize-forgotten',
    patch: {
      file: 'core/consensus/restoring.ts',
      from: 'else own[vote.kind]',
      to: "else if (vote.kind === 'finalize') own[vote.kind]",
    },
    killedBy: 'does not notarize another block in a view in which it notarized',
  },
  {
    name: 'finalize-without-notarization',
    patch: {
      file: voting,
      from: 'for (const [view, { notarization, own }] of state.views) {',
      to: 'for (const [view, { own, notarization = own.notarize && { blockId: own.notarize } }] of state.views) {',
    },
    killedBy: 'notarize(v, B) is sent at most once a view',
  },
  {
    name: 'missing-notarization-justification',
    patch: [
      {
        file: voting,
        from: 'if (proposed.madeIn < proposed.view && view?.notarized.has(proposed.blockId)) return true',
        to: 'if (proposed.madeIn < proposed.view) return true',
      },
      {
        file: proposing,
        from: '  if (highest !== undefined) {',
        to: '  const { proposal } = state.views.get(state.view - 1) ?? {}\n  if (proposal !== undefined) return sign(state, { blockId: proposal.blockId, justification }, outputs)\n  if (highest !== undefined) {',
      },
    ],
    killedBy: 'and not without N of that very block',
  },
  {
    name: 'missing-nullification-justification',
    patch: [
      {
        file: voting,
        from: 'if (view?.nullification === undefined) return false',
        to: 'if (view?.nullification === undefined) continue',
      },
      {
        file: proposing,
        from: 'proposeOn(state, highestBelow(state), outputs)',
        to: 'proposeOn(state, undefined, outputs)',
      },
      {
        file: proposing,
        from: 'if (nullification === undefined) return undefined',
        to: 'if (nullification === undefined) continue',
      },
    ],
    killedBy: 'and not with N in place of a U',
  },
  {
    name: 'leader-not-checked',
    patch: [
      {
        file: 'core/consensus/proposals.ts',
        from: 'if (proposal.leader !== leaderOf(state.context.leaders, proposal.view)) return\n',
        to: '',
      },
      {
        file: 'core/consensus/proposals.ts',
        from: 'const isByLeader = block.header.leader === leaderOf(state.context.leaders, block.header.view)',
        to: 'const isByLeader = block.header.leader >= 0',
      },
      {
        file: proposing,
        from: 'if (state.context.voters.self !== leaderOf(state.context.leaders, state.view)) return false',
        to: 'if (state.context.voters.self === undefined) return false',
      },
    ],
    killedBy: 'and is not looked at where another sent it',
  },
  {
    name: 'view-timer-on-any-vote',
    patch: {
      file: 'core/consensus/timers.ts',
      from: 'exceedsByzantine(thresholds, powerOf(powers, state.votersSeen))',
      to: 'state.votersSeen.size > 0',
    },
    killedBy: 'of view 0 starts with votes of power > l',
  },
  {
    name: 'timer-not-growing',
    patch: {
      file: 'node/replica/voting/core-timers.ts',
      from: 'this.#doubled(firstViewMs, fullViews)',
      to: 'pace.viewTimeoutMs',
    },
    killedBy: 'the times of views and finalizations double',
  },
  {
    name: 'skip-renews-itself',
    patch: {
      file: 'node/replica/voting/leader-turns.ts',
      from: "turn.standing !== 'skipped' || !hasFailed",
      to: 'true',
    },
    killedBy: 'a skipped turn is not held against its leader',
  },
  {
    name: 'skipped-leader-never-tried',
    patch: { file: 'node/replica/voting/leader-turns.ts', from: '!isTrial && ', to: '' },
    killedBy: 'a leader that is often slow is skipped',
  },
  {
    name: 'timely-turn-clears-debt',
    patch: {
      file: 'node/replica/voting/leader-turns.ts',
      from: '(record?.debtMs ?? 0)',
      to: '0',
    },
    killedBy: 'only time ends a probation',
  },
  {
    name: 'probation-renews-itself',
    patch: {
      file: 'node/replica/voting/leader-turns.ts',
      from: 'tookMs - 2 * allowedMs',
      to: 'tookMs - allowedMs',
    },
    killedBy: 'only time ends a probation',
  },
  {
    name: 'distrust-without-limit',
    patch: { file: 'node/replica/voting/leader-turns.ts', from: 'if (power > spare) continue', to: '' },
    killedBy: 'no more power is distrusted than may be faulty',
  },
  {
    name: 'return-restores-trust',
    patch: {
      file: 'node/replica/voting/leader-turns.ts',
      from: '[...demoted].filter',
      to: '[...(this.#demoted[0] ?? demoted)].filter',
    },
    killedBy: 'a leader that returns from a demotion keeps its standing',
  },
  {
    name: 'split-waits-full-time',
    patch: {
      file: 'node/replica/voting/core-timers.ts',
      from: '&& !hasNullifyVote?.(view)',
      to: '',
    },
    killedBy: 'a nullify vote shortens the wait',
  },
  {
    name: 'early-view-ends-early',
    patch: { file: 'node/replica/voting/core-timers.ts', from: ' + this.#earlyMs', to: '' },
    killedBy: 'a view that started early',
  },
  {
    name: 'quiet-chain-forgives',
    patch: {
      file: 'node/replica/voting/leader-turns.ts',
      from: 'forgivingMaxMs = 200',
      to: 'forgivingMaxMs = 1e9',
    },
    killedBy: 'an idle chain forgives nobody',
  },
  {
    name: 'grace-not-adaptive',
    patch: { file: 'node/replica/voting/core-timers.ts', from: 'graceShare * usualMs', to: 'usualMs' },
    killedBy: 'the grace period is a part of the usual turn',
  },
  {
    name: 'timeout-ceiling-fixed',
    patch: {
      file: 'node/replica/voting/view-pace.ts',
      from: 'Math.max(this.#configuredMaxMs, this.#neededMs())',
      to: 'this.#configuredMaxMs',
    },
    killedBy: 'timeouts exceed their configured values',
  },
  {
    name: 'certificate-not-forwarded',
    patch: {
      file: 'node/replica/voting/outputs.ts',
      from: "          transport.publish({ kind: 'certificate', certificate: output.certificate })\n",
      to: '',
    },
    killedBy: 'a certificate that the core forwards is published',
  },
  {
    name: 'own-votes-not-pushed-again',
    patch: [
      {
        file: 'node/replica/peers/gossip-repair.ts',
        from: 'own = ownFrames(core)',
        to: 'own = ownFrames(core).slice(0, 0)',
      },
      {
        file: 'node/replica/peers/height-view.ts',
        from: "for (const [validator, vote] of votes) if (!held?.includes(validator)) frames.push({ kind: 'vote', vote })",
        to: "for (const [validator, vote] of []) if (!held?.includes(validator)) frames.push({ kind: 'vote', vote })",
      },
    ],
    killedBy: 'after hundreds of views an asker is sent',
  },
  {
    name: 'absent-for-ever',
    patch: { file: 'core/consensus/collecting.ts', from: 'if (!isAbsent || due', to: 'if (true || due' },
    killedBy: 'to it and to the next one, with an empty pool too',
  },
] satisfies Mutant[]
