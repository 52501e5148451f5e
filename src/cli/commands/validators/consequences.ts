// What a change of voting powers breaks: the tolerance of single failures, guards, contracts on Ethereum, and sealed
// messages.
import { type AttestersReply, ClientError } from '../../../client/index.ts'
import {
  incomingOf,
  indispensable,
  powerChangeOf,
  setThresholdsOf,
} from '../../../state/membership/difference.ts'
import type { RequestFile } from '../../../state/membership/files.ts'
import { nameText } from '../../../state/membership/names.ts'
import { rotationsOf } from '../../../state/membership/succession.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { committeeOf } from '../../../client/sealed/scheme.ts'
import type {
  FaultModel,
  SetPlan,
  Validator,
  ValidatorIndex,
  ValidatorSet,
} from '../../../core/types/index.ts'
import { Failure } from '../../errors.ts'
import { formatText, shellWord } from '../../format.ts'
import { optionalDetails } from '../../node-routes.ts'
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

export async function consequencesOf(file: RequestFile, own: OwnNode): Promise<string[]> {
  const { set, genesis } = own
  if (file.request.validators.every(({ power }, index) => power === set.validators[index]?.power)) return []
  const change = { before: set, after: file.request, faultModel: genesis.faultModel }
  const nodes = await nodesAround(own)
  const kept = await keptLists(own, nodes)
  return [
    ...(await deniedKeyWarnings(file, own)),
    ...rotationNotes(set.validators, file.request.validators),
    ...haltWarnings(change),
    ...incomingGuardWarnings(file, own, nodes),
    ...attesterWarnings(change, { kept, nodes }),
    ...sealedWarnings(change),
  ]
}

/** The operator's node, after its peers. */
export async function nodesAround({ client, status }: OwnNode) {
  return [...((await client.peers().catch(ignoreRefusal)) ?? []), status]
}

export async function keptLists(
  { client, status }: OwnNode,
  nodes: readonly { readonly validator: number | null }[],
): Promise<Attesting['kept']> {
  // Any other node has nobody to ask, and the client would retry until its deadline.
  const mayHaveLists =
    status.attests === true || nodes.some((node) => node !== status && node.validator !== null)
  return mayHaveLists ? await client.attesters().catch(ignoreRefusal) : undefined
}

/** Goes by the status, because a signer on another machine may lack the token for the operator's routes.
 *  @throws Failure if the request gives new keys to a name that the signer's node denies. */
export function requireNoDeniedName({ request }: RequestFile, { set, status }: OwnNode): void {
  const incoming = incomingOf(set, request).map(({ validator }) => validator.name)
  const name = status.deniedNames?.find((each) => incoming.includes(each))
  if (name === undefined) return
  const namesakes = set.validators.filter((each) => each.name === name)
  const stolen = namesakes.findLast(({ power }) => power > 0) ?? namesakes.at(-1)
  throw new Failure(
    formatText(
      `not signed, because this node denies the name ${nameText(name)}, and so would deny its new keys. To replace a stolen key, run "diseq access deny ${stolen?.peerId}" and then "diseq access allow ${shellWord(name)}", on every node`,
    ),
  )
}

/** New keys under an outgoing validator's name inherit its nodes and accounts (protocol C9), so someone must have said that they
 *  are the same company's: the old key by its signature, or this node's operator by denying it as stolen or lost.
 *  @param signers those who have signed, or are about to. @throws Failure */
export async function requireSameCompany(
  { request }: RequestFile,
  { set, address }: OwnNode,
  signers: readonly ValidatorIndex[],
): Promise<void> {
  const replaced = [...rotationsOf(set.validators, request.validators).keys()]
  const unvouched = replaced.flatMap((index) =>
    signers.includes(index) ? [] : (set.validators[index] ?? []),
  )
  if (unvouched.length === 0) return
  const { peers, accounts } = await optionalDetails<AccessView>(address, '/v1/operator/access')
  const signFirst =
    'Have that key sign it first, and if it signs a file, run "diseq validators publish" with that'
  if (peers === undefined || accounts === undefined)
    throw new Failure(
      formatText(
        `not signed, because the present key of ${namesOf(unvouched, ', ')} has not signed the request, and ${address} does not say whether the new keys would inherit nodes or accounts. ${signFirst}; or pass the node's node.token with --token-file`,
      ),
    )
  const owners = [...peers, ...accounts].flatMap(({ owner }) =>
    owner && owner.state !== 'denied' ? owner.peerId : [],
  )
  const owner = unvouched.find(({ peerId }) => owners.includes(peerId))
  if (owner === undefined) return
  throw new Failure(
    formatText(
      `not signed, because the new keys would inherit the nodes and accounts of ${nameText(owner.name)}, whose present key has not signed the request. ${signFirst}; or if it is stolen or lost, run "diseq access deny ${owner.peerId}". Another company needs another name`,
    ),
  )
}

/** A signature cannot be taken back, so an operator must know that it would undo a denial. */
async function deniedKeyWarnings(
  { request, hash }: RequestFile,
  { set, address, status }: OwnNode,
): Promise<string[]> {
  const { beneficiaries } = powerChangeOf(set, request)
  if (beneficiaries.length === 0) return []
  const { peers, requests = [] } = await optionalDetails<AccessView>(address, '/v1/operator/access')
  if (peers === undefined)
    return status.permissioned === true
      ? [
          `Note: cannot check whether ${address} denies the incoming keys; pass its node.token with --token-file.`,
        ]
      : []
  const covered = requests.find(({ id }) => id === hash)?.deniedKeys ?? []
  const denied = request.validators.filter(
    ({ peerId }) =>
      beneficiaries.some((each) => each.peerId === peerId) &&
      (covered.includes(peerId) ||
        peers.some((peer) => peer.peerId === peerId && peer.reasons.includes('denylist'))),
  )
  if (denied.length === 0) return []
  return [
    `Warning: this request gives voting power to keys that this node denies, those of ${namesOf(denied, ', ')}.`,
  ]
}

/** The caller's account may lack the right to ask. */
function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}

/** Only the name distinguishes a rotation from one company replacing another, so signers are told how it was read. */
function rotationNotes(before: readonly Validator[], after: readonly Validator[]): string[] {
  return [...rotationsOf(before, after).values()].map(
    (index) =>
      `Note: this rotates the keys of ${nameText(after[index]?.name ?? '')}, so the nodes and accounts that it owns stay admitted. If the new keys are another company's, they need another name.`,
  )
}

/** Warns if a validator becomes necessary for a quorum. The tolerated faulty power does not show that, because it can grow
 *  while one validator's power grows faster. */
export function haltWarnings({ before, after, faultModel }: Change): string[] {
  const neededIn = (set: Change['after']) =>
    indispensable(set.validators, setThresholdsOf(set, faultModel).quorum)
  const known = new Set(neededIn(before).map(({ votingKey }) => votingKey))
  const needed = neededIn(after)
  if (needed.every(({ votingKey }) => known.has(votingKey))) return []
  return [`Warning: after this change, the chain halts while ${namesOf(needed, ' or ')} is offline.`]
}

/** Returns a function that says whether a validator attests; undefined if the node cannot see that. */
function attestingIn(present: Change['before'], { kept, nodes }: Attesting) {
  return ({ peerId }: Validator, index: ValidatorIndex): boolean | undefined => {
    const bindingCount = kept?.cards.filter(({ validator }) => validator === index).length
    // Two bindings cancel each other (EA2), and one outlasts the option.
    if (bindingCount === 2) return false
    const isBound = kept !== undefined && present.validators[index]?.power ? bindingCount === 1 : undefined
    return nodes.find((node) => node.peerId === peerId)?.attests ?? isBound
  }
}

/** Whether enough of the present validators attest to sign a list. */
export function attestsAsQuorum({ set, genesis }: OwnNode, attesting: Attesting): boolean {
  const { quorum } = setThresholdsOf(set, genesis.faultModel)
  return sumOf(set.validators.filter(attestingIn(set, attesting))) >= quorum
}

/** Warns if the loss of one validator would leave the new attester list below its threshold. */
export function attesterWarnings(
  { before, after, faultModel }: Change,
  { kept, nodes }: Attesting,
): string[] {
  const attests = attestingIn(before, { kept, nodes })
  const thresholdOf = (set: Change['after']) => setThresholdsOf(set, faultModel).quorum
  const mayHaveContracts =
    (kept?.changes.length ?? 0) > 0 || sumOf(before.validators.filter(attests)) >= thresholdOf(before)
  if (!mayHaveContracts) return []

  const those = (answer: boolean | undefined) =>
    after.validators.filter((validator, index) => validator.power > 0 && attests(validator, index) === answer)
  const [listed, unlisted, unknown] = [those(true), those(false), those(undefined)]
  const threshold = thresholdOf(after)
  const hasSpare = (list: readonly Validator[]) =>
    list.length > 0 && indispensable(list, threshold).length === 0
  if (hasSpare(listed)) return []
  const atBest = [...listed, ...unknown]
  if (hasSpare(atBest))
    return [
      `Note: this node cannot see whether "attest: on" is set at ${namesOf(unknown, ', ')}. Without it, the contracts' attester list has no spare power.`,
    ]
  const effect =
    sumOf(atBest) < threshold
      ? 'contracts cannot follow this change'
      : `losing ${namesOf(indispensable(atBest, threshold), ' or ')} would strand contracts`
  const remedy = unlisted.length === 0 ? '' : ` First set "attest: on" at ${namesOf(unlisted, ', ')}.`
  return [
    `Warning: the new attester list has voting power ${sumOf(atBest)} and needs ${threshold}, so ${effect} (docs/guides/ethereum.md).${remedy}`,
  ]
}

export function sealedWarnings({ before, after, faultModel }: Change): string[] {
  const present = committeeOf(before, faultModel)
  if (typeof present === 'string') return []
  const next = committeeOf({ ...before, ...after }, faultModel)
  const lines =
    typeof next === 'string' ? [`Warning: this change turns off sealed messages. After it, ${next}.`] : []
  const stays = (index: ValidatorIndex) => (after.validators[index]?.power ?? 0) > 0
  const points = present.members.reduce((sum, { count }, index) => sum + (stays(index) ? count : 0), 0)
  if (points >= present.quorum) return lines
  const outgoing = before.validators.filter(({ power }, index) => power > 0 && !stays(index))
  return [
    ...lines,
    `Warning: messages that are sealed before this change may not open without the outgoing ${namesOf(outgoing, ', ')} (docs/guides/sealed-messages.md).`,
  ]
}

function sumOf(validators: readonly Validator[]): number {
  return validators.reduce((sum, { power }) => sum + power, 0)
}

function namesOf(validators: readonly Validator[], separator: string): string {
  return validators.map(({ name, peerId }) => (name ? nameText(name) : peerId)).join(separator)
}
