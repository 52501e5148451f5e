// Says what consensus at the current height is waiting for, from this node's perspective.
import { type CoreState, leaderOf } from '../../consensus/index.ts'
import type { ValidatorIndex } from '../../types/index.ts'
import { namesOf } from './health.ts'

interface AwaitedFacts {
  readonly core: Pick<CoreState, 'view' | 'views' | 'commitments' | 'finalization'> & {
    readonly context: Pick<CoreState['context'], 'leaders'>
  }
  /** By index. */
  readonly validators: readonly { readonly name: string; readonly power: number }[]
  readonly quorum: number
  /** Batches that this node is fetching. */
  readonly wantedBatches: number
}

type Signers = Pick<ReadonlyMap<ValidatorIndex, unknown>, 'has'>

/** A phrase that follows "waiting for". */
export function awaitedOf(facts: AwaitedFacts): string {
  const { core, wantedBatches } = facts
  const batches = `${wantedBatches} ${wantedBatches === 1 ? 'batch' : 'batches'} from peers`
  if (core.finalization !== undefined)
    return wantedBatches > 0 ? batches : 'the final block to be fetched and stored'
  const step = stepOf(facts)
  return wantedBatches > 0 ? `${step}, and for ${batches}` : step
}

function stepOf({ core, validators, quorum }: AwaitedFacts): string {
  const missing = (what: string, signers: Signers): string | undefined => {
    const absent = validators.filter(({ power }, index) => power > 0 && !signers.has(index))
    const power = validators.reduce((sum, { power }, index) => sum + (signers.has(index) ? power : 0), 0)
    return power < quorum ? `${what} from ${namesOf(absent)}` : undefined
  }
  const view = core.views.get(core.view)
  const votes = (signers: Signers): string =>
    `${missing('votes', signers) ?? 'a quorum of matching votes'} in view ${core.view}`
  // A proposal carries its own commitments.
  const commitments = view?.proposal === undefined ? missing('pool commitments', core.commitments) : undefined
  if (commitments !== undefined) return commitments
  if (view?.timedOut === true) return votes(view.nullifies)
  if (view?.notarization !== undefined) return votes(view.finalizes)
  if (view?.proposal !== undefined) return votes(view.notarizes)
  const { leaders } = core.context
  const leader = leaders.length === 0 ? undefined : validators[leaderOf(leaders, core.view)]
  return `a proposal${leader === undefined ? '' : ` from ${leader.name}`} in view ${core.view}`
}
