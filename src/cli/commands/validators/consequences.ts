// The check of `propose`, `sign` and `submit` for what a change request breaks besides consensus: guards, contracts on
// Ethereum, and sealed messages.
import { type AttestersReply, ClientError } from '../../../client/index.ts'
import { strengthOf } from '../../../membership/difference.ts'
import type { RequestFile } from '../../../membership/files.ts'
import { committeeOf } from '../../../sealed/scheme.ts'
import type { FaultModel, SetPlan, Validator, ValidatorIndex, ValidatorSet } from '../../../types/index.ts'
import { formatText } from '../../format.ts'
import type { Terminal } from '../../terminal.ts'
import { incomingGuardWarnings } from './incoming-guards.ts'
import type { OwnNode } from './own-node.ts'

interface Change {
  readonly before: ValidatorSet
  readonly after: Pick<SetPlan, 'validators' | 'limits'>
  readonly faultModel: FaultModel
}

/** What a node knows about who attests. */
interface Attesting {
  /** Undefined if the node could not say. */
  readonly kept: Pick<AttestersReply, 'cards' | 'changes'> | undefined
  /** The node and its peers. */
  readonly nodes: readonly { readonly peerId: string; readonly attests?: boolean | undefined }[]
}

/** Warns, but asks nothing: scripts answer a fixed number of questions. */
export async function noteConsequences(file: RequestFile, own: OwnNode, terminal: Terminal): Promise<void> {
  const { set, genesis, status, client } = own
  if (file.request.validators.every(({ power }, index) => power === set.validators[index]?.power)) return
  const change = { before: set, after: file.request, faultModel: genesis.faultModel }
  const peers = (await client.peers().catch(ignoreRefusal)) ?? []
  const nodes = [...peers, status]
  // Any other node has nobody to ask, and the client would retry until its deadline.
  const mayHaveLists = status.attests === true || peers.some(({ validator }) => validator !== null)
  const kept = mayHaveLists ? await client.attesters().catch(ignoreRefusal) : undefined
  const lines = [
    ...incomingGuardWarnings(file, own, nodes),
    ...attesterWarnings(change, { kept, nodes }),
    ...sealedWarnings(change),
  ]
  for (const line of lines) terminal.note(line)
}

/** The caller's account may lack the right to ask. */
function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}

/** Warns if the loss of one validator would leave the new attester list below its threshold. */
export function attesterWarnings(
  { before, after, faultModel }: Change,
  { kept, nodes }: Attesting,
): string[] {
  const attests = ({ peerId }: Validator, index: ValidatorIndex): boolean | undefined => {
    const bindingCount = kept?.cards.filter(({ validator }) => validator === index).length
    // Two bindings cancel each other (EA2), and one outlasts the option.
    if (bindingCount === 2) return false
    const isBound = kept !== undefined && before.validators[index]?.power ? bindingCount === 1 : undefined
    return nodes.find((node) => node.peerId === peerId)?.attests ?? isBound
  }
  const thresholdOf = (set: Change['after']) => strengthOf(set, faultModel).quorum
  const mayHaveContracts =
    (kept?.changes.length ?? 0) > 0 || sumOf(before.validators.filter(attests)) >= thresholdOf(before)
  if (!mayHaveContracts) return []

  const those = (answer: boolean | undefined) =>
    after.validators.filter((validator, index) => validator.power > 0 && attests(validator, index) === answer)
  const [listed, unlisted, unknown] = [those(true), those(false), those(undefined)]
  const threshold = thresholdOf(after)
  const indispensable = (list: readonly Validator[]) =>
    list.filter(({ power }) => sumOf(list) - power < threshold)
  const hasSpare = (list: readonly Validator[]) => list.length > 0 && indispensable(list).length === 0
  if (hasSpare(listed)) return []
  const atBest = [...listed, ...unknown]
  if (hasSpare(atBest))
    return [
      `Note: this node cannot see whether "attest: on" is set at ${namesOf(unknown, ', ')}. Without it, the contracts' attester list has no spare power.`,
    ]
  const effect =
    sumOf(atBest) < threshold
      ? 'contracts cannot follow this change'
      : `losing ${namesOf(indispensable(atBest), ' or ')} would strand contracts`
  const remedy = unlisted.length === 0 ? '' : ` First set "attest: on" at ${namesOf(unlisted, ', ')}.`
  return [
    `Warning: the new attester list has voting power ${sumOf(atBest)} and needs ${threshold}, so ${effect} (docs/guides/ethereum.md).${remedy}`,
  ]
}

export function sealedWarnings({ before, after, faultModel }: Change): string[] {
  const committee = committeeOf({ ...before, ...after }, faultModel)
  if (typeof committee !== 'string' || typeof committeeOf(before, faultModel) === 'string') return []
  return [`Warning: this change turns off sealed messages. After it, ${committee}.`]
}

function sumOf(validators: readonly Validator[]): number {
  return validators.reduce((sum, { power }) => sum + power, 0)
}

function namesOf(validators: readonly Validator[], separator: string): string {
  return validators.map(({ name, peerId }) => formatText(name || peerId)).join(separator)
}
