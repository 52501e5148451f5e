// Attacks on relaying. They need no key, so followers have them too.
import type { MakeBehaviour } from '../behaviour.ts'

/** Stays connected, but passes nothing on. It either responds with nothing, or not at all. */
const blackHole: MakeBehaviour = ({ random }) => {
  const reply = random.chance(0.5) ? [] : undefined
  return {
    forwards: () => false,
    asks: (name) => name !== 'view' && name !== 'batches',
    answerView: () => reply,
    answerBatches: () => reply,
    answerBlocks: () => reply,
  }
}

/** Forwards some kinds of messages to some peers, and responds with half of what it has. */
const selectiveRelay: MakeBehaviour = ({ random, others }) => {
  const kinds = ['batch', 'pool-commitment', 'proposal', 'vote', 'certificate', 'heartbeat']
  const withheld = new Set(kinds.filter(() => random.chance(0.4)))
  const skipped = new Set(others.filter(() => random.chance(0.3)))
  const half = (frames: readonly Uint8Array[]) => frames.filter(() => random.chance(0.5))
  return {
    forwards: (kind, to) => !withheld.has(kind) && !skipped.has(to),
    asks: (name) => name !== 'batches' || !withheld.has('batch'),
    answerView: half,
    answerBatches: half,
  }
}

/** Always claims to have no blocks, or to be in a much later view. */
const falseStatus: MakeBehaviour = ({ random }) => {
  const isLow = random.chance(0.5)
  return {
    answerStatus: (status) =>
      isLow
        ? { ...status, finalHeight: 0, holding: { ...status.holding, height: 1 } }
        : { ...status, holding: { ...status.holding, view: status.holding.view + 100 } },
  }
}

export const relayBehaviours: Readonly<Record<string, MakeBehaviour>> = {
  'black-hole': blackHole,
  'selective-relay': selectiveRelay,
  'false-status': falseStatus,
}
