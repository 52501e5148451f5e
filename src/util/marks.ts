// Coverage marks for rare branches. The simulator counts the hits on each, and a long search fails if it never reaches
// one. Nodes register no listener, so a mark costs them one comparison.

/** Each mark describes the event that just occurred. Do not reword them: they are keys in `diseq simulate --json`. */
export const marks = [
  'a leader proposed a block of an earlier view again',
  'a validator gave up a view in which it had notarized',
  'a height took more than 64 views',
  'a leader left out a list of batches that nobody sent',
  'an overdue batch was handed over',
  'pending messages got a later last height',
  'a block that was signed long ago was read from the disk again',
  'a recorded signature was sent again by a node that did not know of it',
  'a gap in a record was closed by a quorum of others',
  'a gap in a record was closed by the signatures that others had',
  'an empty block was made for a validator that waited for its height',
  'a validator stopped, because another process signed with its key',
  'a validator was convicted by a block',
  'a node that was behind learned of later validators by their proofs',
  'a node that was behind learned of a later block by its finalization',
  'a node joined at an era',
  'a joining node asked another peer for the rest',
  'a node began to join anew, because nobody had the rest any more',
  'a node reached the block of its checkpoint',
  'a pruned block was asked for',
  'a node met two final blocks of one height',
  'a running node asked peers for a damaged block',
  'a repair read a block from the damaged database',
  'a repair asked a peer for a damaged block',
] as const

export type Mark = (typeof marks)[number]

let listener: ((mark: Mark) => void) | undefined

export function mark(reached: Mark): void {
  listener?.(reached)
}

/** Sets the listener for all subsequent marks. @param to undefined removes the listener. */
export function listenToMarks(to: ((mark: Mark) => void) | undefined): void {
  listener = to
}
