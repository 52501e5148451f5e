/** An event that no input of peers can cause: a bug of this program, or more lying power than the fault model allows.
 *  The process stops and logs its state. */
export class InvariantBroken extends Error {
  override readonly name = 'InvariantBroken'
}

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new InvariantBroken(invariant)
}
