// Rules of the synchronous fault model (protocol §8): each mutant removes or weakens one.
import type { Mutant } from '../index.ts'

const rules = 'core/consensus/synchronous/rules.ts'
const waits = 'core/consensus/synchronous/waits.ts'
const certificates = 'core/consensus/synchronous/certificates.ts'

/** Lets a validator finalize several blocks of a height. Otherwise that rule would mask the mutant in a search. */
const severalBlocks = {
  file: rules,
  from: 'if (own.finalize !== undefined && own.finalize !== blockId) return false',
  to: 'if (own.finalize === undefined) continue',
}

export default [
  {
    name: 'finalize-after-one-delay',
    patch: [
      {
        file: rules,
        from: 'const overMs = synchronous.firstMs + 2 * deltaMs',
        to: 'const overMs = synchronous.firstMs + deltaMs',
      },
      {
        file: waits,
        from: 'Number.POSITIVE_INFINITY : firstMs + 2 * deltaMs',
        to: 'Number.POSITIVE_INFINITY : firstMs + (nowMs < firstMs + deltaMs ? 1 : 2) * deltaMs',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes a strong notarization at once',
  },
  {
    name: 'finalize-without-delay',
    patch: [
      {
        file: rules,
        from: 'const overMs = synchronous.firstMs + 2 * deltaMs',
        to: 'const overMs = synchronous.firstMs',
      },
      { file: rules, from: 'if (overMs <= enteredMs) return undefined', to: '' },
      severalBlocks,
    ],
    killedBy: 'finalizes a strong notarization at once',
  },
  {
    name: 'second-proposal-ignored',
    patch: [
      {
        file: rules,
        from: 'if (other !== blockId) return undefined',
        to: 'if (other === undefined) return undefined',
      },
      {
        file: rules,
        from: 'if (blockId === undefined || notarizations.size > 1) return undefined',
        to: 'if (blockId === undefined) return undefined',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes no plain notarization beside another',
  },
  {
    name: 'finalize-in-views-left-behind',
    patch: [
      {
        file: rules,
        from: 'const blockId = finalizableOf(state)\n',
        to: 'for (const view of state.views.keys()) {\n      const left = finalizableOf({ ...state, view })\n      if (left !== undefined) return signFinalize(state, { view, blockId: left }, outputs)\n    }\n    const blockId = finalizableOf(state)\n',
      },
      { file: rules, from: 'if (overMs <= enteredMs) return undefined', to: '' },
      {
        file: rules,
        from: 'nowMs < overMs ? strongOf(synchronous)',
        to: 'state.views.size > 0 ? (strongOf(synchronous) ?? (nowMs < overMs ? undefined : soleBlockOf(synchronous)))',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes nothing when 2D are over',
  },
  {
    name: 'vote-without-lock',
    patch: [
      { file: rules, from: 'rankOf(state, block.id) < lockOf(state)', to: 'rankOf(state, block.id) < 0' },
      severalBlocks,
    ],
    killedBy: 'votes for nothing below the highest notarization',
  },
  {
    name: 'vote-beside-a-rival',
    patch: {
      file: rules,
      from: 'notarized.size > (notarized.has(block.id) ? 1 : 0)',
      to: 'notarized.size < 0',
    },
    killedBy: 'votes for no block of a view in which another one is notarized',
  },
  {
    name: 'silence-of-one-delay',
    patch: [
      { file: waits, from: 'return enteredMs + 2 * deltaMs', to: 'return enteredMs + deltaMs' },
      severalBlocks,
    ],
    killedBy: 'is silent for 2D in a later view',
  },
  {
    name: 'no-silence',
    patch: [
      { file: waits, from: 'return enteredMs + 2 * deltaMs', to: 'return enteredMs + 0 * deltaMs' },
      severalBlocks,
    ],
    killedBy: 'is silent for 2D in a later view',
  },
  {
    name: 'strong-is-a-quorum',
    patch: [
      {
        file: 'core/quorum/quorum.ts',
        from: 'strong !== undefined && power >= strong',
        to: 'strong !== undefined && power > 0',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes a strong notarization at once',
  },
  {
    name: 'strong-off-by-one',
    patch: [
      {
        file: 'core/quorum/quorum.ts',
        from: 'strong !== undefined && power >= strong',
        to: 'strong !== undefined && power >= strong - 1',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes a strong notarization at once',
  },
  {
    name: 'strong-does-not-outrank-plain',
    patch: [{ file: rules, from: 'strongMs <= byMs ? 2 : 1', to: 'strongMs <= byMs ? 1 : 1' }, severalBlocks],
    killedBy: 'a later leader waits for 4D',
  },
  {
    name: 'proposals-not-passed-on',
    patch: [
      {
        file: 'core/consensus/synchronous/forwarding.ts',
        from: 'if (arrivedMs === nowMs) outputs.push(passedOn(proposal))',
        to: 'if (arrivedMs > nowMs) outputs.push(passedOn(proposal))',
      },
      { file: rules, from: 'if (isEarly(', to: 'if (false && isEarly(' },
      severalBlocks,
    ],
    killedBy: 'passes on the first two proposals of a view',
  },
  {
    name: 'notarizations-not-passed-on',
    patch: [
      {
        file: certificates,
        from: 'if (arrivedMs === nowMs)',
        to: "if (!(certificate.kind === 'notarization'))",
      },
      severalBlocks,
    ],
    killedBy: 'passes on each certificate once',
  },
  {
    name: 'nullifications-not-passed-on',
    patch: [
      {
        file: certificates,
        from: 'if (arrivedMs === nowMs)',
        to: "if (!(certificate.kind === 'nullification'))",
      },
      severalBlocks,
    ],
    killedBy: 'passes on each certificate once',
  },
  {
    name: 'strong-ones-not-passed-on',
    patch: [
      {
        file: certificates,
        from: 'followNotarization(state, certificate, outputs)',
        to: 'if (isHeld) outputs.pop()\n      followNotarization(state, certificate, outputs)',
      },
      {
        file: certificates,
        from: 'const joined = joinNotarization(',
        to: 'const isHeld = view.notarized.has(certificate.blockId)\n      const joined = joinNotarization(',
      },
      severalBlocks,
    ],
    killedBy: 'takes signatures of votes and certificates together',
  },
  {
    name: 'view-left-after-one-delay',
    patch: { file: rules, from: 'nowMs < firstMs + 2 * deltaMs', to: 'nowMs < firstMs + deltaMs' },
    killedBy: 'V6s leaves a view 2D after',
  },
  {
    name: 'leader-waits-three-delays',
    patch: {
      file: waits,
      from: 'Math.max(enteredMs + 4 * deltaMs, presentFromMs + 2 * deltaMs)',
      to: 'Math.max(enteredMs + 3 * deltaMs, presentFromMs + 2 * deltaMs)',
    },
    killedBy: 'a later leader waits for 4D',
  },
  {
    name: 'leader-waits-two-delays',
    patch: {
      file: waits,
      from: 'Math.max(enteredMs + 4 * deltaMs, presentFromMs + 2 * deltaMs)',
      to: 'Math.max(enteredMs + 2 * deltaMs, presentFromMs + 2 * deltaMs)',
    },
    killedBy: 'a later leader waits for 4D',
  },
  {
    name: 'nullify-at-once',
    patch: { file: rules, from: '(view === 0 || synchrony.nowMs >= silenceMs(synchrony))', to: 'view >= 0' },
    killedBy: 'V4s nullifies a later view after 2D',
  },
  {
    name: 'commitments-on-votes-not-made',
    patch: {
      file: 'core/consensus/collecting.ts',
      from: 'exceedsByzantine(thresholds, powerOf(powers, heardFrom))',
      to: 'exceedsByzantine(thresholds, powerOf(powers, (arguments[0] as CoreState).commitments.keys()))',
    },
    killedBy: 'K3s makes a commitment',
  },
  {
    name: 'no-roll-call',
    patch: {
      file: rules,
      from: 'if (arrivedMs <= atMs && !attached.has(validator)) return false',
      to: 'if (arrivedMs < 0) return false',
    },
    killedBy: 'refuses a block without a commitment that had come',
  },
  {
    name: 'early-roll-call',
    patch: {
      file: waits,
      from: 'Math.max(collectedMs + 2 * deltaMs, presentFromMs)',
      to: 'Math.max(collectedMs + deltaMs, presentFromMs)',
    },
    killedBy: 'votes at once for a block with the commitments of all',
  },
  {
    name: 'collecting-for-three-delays',
    patch: { file: waits, from: 'collectedMs + 4 * deltaMs', to: 'collectedMs + 3 * deltaMs' },
    killedBy: 'the first leader proposes at once',
  },
  {
    name: 'pauses-unnoticed',
    patch: [
      {
        file: 'core/consensus/synchronous/step.ts',
        from: "    case 'away':\n      goOffline(synchrony)",
        to: "    case 'away':\n      delete synchrony.wakeMs",
      },
      {
        file: waits,
        from: "  goOffline(synchrony)\n  outputs.push({ kind: 'away', reason: 'late-timer' })",
        to: '  if (outputs.length < 0) goOffline(synchrony)',
      },
      severalBlocks,
    ],
    killedBy: 'a timer that ends more than D/4 late',
  },
  {
    name: 'waits-from-entering',
    patch: [
      {
        file: rules,
        from: 'const overMs = synchronous.firstMs + 2 * deltaMs',
        to: 'const overMs = Math.max(synchronous.firstMs, enteredMs) + 2 * deltaMs',
      },
      severalBlocks,
    ],
    killedBy: 'finalizes nothing when 2D are over',
  },
  {
    name: 'early-frames-dropped',
    patch: [
      {
        file: 'core/consensus/synchronous/later-heights.ts',
        from: '  const ahead = height - state.context.height\n',
        to: '  const ahead = height - state.context.height\n  if (ahead > 0 && input.kind !== "pool-commitment") return\n',
      },
      severalBlocks,
    ],
    killedBy: 'passes on frames of later heights',
  },
  {
    name: 'strong-finalize-without-end',
    patch: [
      {
        file: rules,
        from: 'nowMs < overMs ? strongOf(synchronous) : soleBlockOf(synchronous)',
        to: 'strongOf(synchronous) ?? (nowMs < overMs ? undefined : soleBlockOf(synchronous))',
      },
      { file: rules, from: 'if (overMs <= enteredMs) return undefined', to: '' },
      severalBlocks,
    ],
    killedBy: 'finalizes nothing when 2D are over',
  },
  {
    name: 'first-notarization-processed',
    patch: {
      file: certificates,
      from: 'synchronous.firstMs = earliest(synchronous.firstMs, synchrony)',
      to: 'synchronous.firstMs ??= synchrony.arrivedMs',
    },
    killedBy: 'counts from the arrival of a certificate',
  },
  ...[certificates, 'core/consensus/synchronous/forwarding.ts'].map((file) => ({
    name: `first-${file === certificates ? 'certificate' : 'proposal'}-processed`,
    patch: {
      file,
      from: 'synchronous.heardMs = earliest(synchronous.heardMs, synchrony)',
      to: 'synchronous.heardMs ??= synchrony.arrivedMs',
    },
    killedBy: 'finalizes nothing that was buffered until then',
  })),
  {
    name: 'restarted-height-not-away',
    patch: { file: 'core/consensus/synchronous/step.ts', from: 'if (isRestart || ', to: 'if (' },
    killedBy: 'a validator that starts its height over is away',
  },
] satisfies Mutant[]
