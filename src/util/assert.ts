// Assertions for internal invariants.

/** An invariant violation that no peer input can cause: either a bug, or more Byzantine power than the fault model
 *  tolerates. The process logs its state and stops. */
export class InvariantBroken extends Error {
  override readonly name = 'InvariantBroken'
}

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new InvariantBroken(invariant)
}
