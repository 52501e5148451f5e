// Decides the next step in settling a stored request (protocol section 12). Pure. test/vectors/replica-settling.json
// holds python/diseq/_replica_settling.py to the same table.

export interface SettlingFacts {
  /** What the database has for the request. `over`: no outcome, and its last block is applied. */
  readonly stored: 'gone' | 'outcome' | 'over' | 'open'
  /** Whether this database, or the one that the request comes from, has applied it. */
  readonly wasApplied: boolean
  /** Whether nodes may forget it while it is still valid. */
  readonly isLongLived: boolean
  readonly isCaughtUp: boolean
  /** The outcomes in which this call has looked for its id. */
  readonly searched: 'none' | 'recent' | 'all'
  /** The result of reading again the blocks whose outcomes the database lacks. `maybe`: found, or pruned. */
  readonly reread: 'not-yet' | 'absent' | 'maybe'
  /** The result of this call's send. `early`: final before its signature counts. `missing`: final in a block whose
   *  outcomes the database lacks. `done`: any other position, or only a node's word that it is too late. */
  readonly sent: 'not-yet' | 'done' | 'early' | 'missing' | 'failed'
}

export type SettlingStep =
  | 'return'
  | 'pruned'
  | 'expired'
  | 'fail'
  | 'search-recent'
  | 'search-all'
  | 'reread'
  | 'send'
  | 'wait'

/** The first row that applies. */
export function nextStep(facts: SettlingFacts): SettlingStep {
  const { stored, wasApplied, isLongLived, isCaughtUp, searched, reread, sent } = facts
  const isOver = stored === 'over'
  const mayBeEarly = isOver || wasApplied || sent === 'early' || sent === 'missing'
  // Expiring the request, or sending one that nodes may have forgotten, is right only if no block so far has it.
  const mustBeAbsent = isOver || (isLongLived && isCaughtUp && sent === 'not-yet')
  if (stored === 'outcome') return 'return'
  if (stored === 'gone') return 'pruned'
  if (searched === 'none') return 'search-recent'
  if (searched === 'recent' && mayBeEarly) return 'search-all'
  if (sent === 'missing' || reread === 'maybe' || (mustBeAbsent && wasApplied)) return 'pruned'
  if (mustBeAbsent && reread === 'not-yet') return 'reread'
  if (isOver) return 'expired'
  if (sent === 'not-yet' && (!isLongLived || isCaughtUp)) return 'send'
  return sent === 'failed' ? 'fail' : 'wait'
}
