// Status and warnings of a closed node: which peers it allows, and which peers undermine its allowlist or accounts.
import type { OpenRequestView, Readiness, StatusView, WarningView } from '../../api/index.ts'
import { nameText } from '../../../state/membership/names.ts'
import type { Guards, Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId } from '../../../core/types/index.ts'

interface Sources {
  readonly network: Pick<Network, 'permissions' | 'peerId' | 'access'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'validatorPeers'>
}

/** Maximum number of peers named in one warning. */
const namedMax = 3
/** This advice does not suggest a peer that the node has refused, because any outsider can be such a peer, and any client
 *  can read the advice. */
const allowAdvice =
  'get a current validator\'s peer id from its operator and run "diseq access allow ID --of self"; if it does not connect, add its address to bootstrap'

export function permissionsStatus({
  network,
  sets,
}: Sources): Pick<StatusView, 'permissioned' | 'allows' | 'deniedNames'> {
  const { names: deniedNames } = network.access.denials
  const denials = deniedNames.length > 0 && { deniedNames }
  const permissions = network.permissions()
  if (permissions === undefined) return { permissioned: false, ...denials }
  const { newest } = sets.validatorPeers
  const listedPeers = [...permissions.listed].filter((peer) => !newest.has(peer)).length
  const validators = [...newest].filter((peer) => !network.access.isDenied(peer)).length
  return { permissioned: true, allows: { validators, listedPeers }, ...denials }
}

export function guardsView(guards: Guards | undefined): StatusView['guards'] {
  return (
    guards && { permissioned: guards.isPermissioned, accounts: guards.hasAccounts, closed: guards.isClosed }
  )
}

/** @param isReady whether the node is ready. If it is not, its readiness already carries the same advice. */
export function permissionWarnings({ network, sets }: Sources, isReady = () => true): WarningView[] {
  const permissions = network.permissions()
  if (permissions === undefined) return []
  const warnings: WarningView[] = []
  if (permissions.open.length > 0) {
    const reason = `anybody can join through peers that are not permissioned: ${namesOf(permissions.open, sets)}`
    warnings.push({ code: 'open-peer', reason })
  }
  const { unconfirmed = [] } = permissions
  if (unconfirmed.length > 0) {
    const advice = permissions.isNeverConfirmed && !isReady() ? '' : `; without a quorum, ${allowAdvice}`
    const reason = `exchanging no messages with ${namesOf(unconfirmed, sets)} until a quorum confirms who the validators are${advice}`
    warnings.push({ code: 'validators-unconfirmed', reason })
  }
  return warnings
}

/** For a validator with accounts. A peer that does not say whether it has any is not named. */
export function accountWarnings({
  network,
  sets,
}: {
  readonly network: Pick<Network, 'peerGuards'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'members'>
}): WarningView[] {
  const open = [...network.peerGuards()].flatMap(([peer, { hasAccounts }]) =>
    hasAccounts === false && sets.members.has(peer) ? peer : [],
  )
  const reason = `anybody can read and write through validators without accounts: ${namesOf(open.sort(), sets)}`
  return open.length === 0 ? [] : [{ code: 'validator-without-accounts', reason }]
}

/** For a closed node, in place of `accountWarnings`. It also names listed peers, whose batches it takes unchecked. */
export function closedWarnings({
  network,
  sets,
}: {
  readonly network: Pick<Network, 'peerGuards' | 'access'>
  readonly sets: Pick<ValidatorSets, 'newest'>
}): WarningView[] {
  const open = [...network.peerGuards()].flatMap(([peer, guards]) =>
    (guards.isClosed ?? guards.hasAccounts) === false && network.access.isTrusted(peer) ? peer : [],
  )
  const reason = `outsiders may get in through peers that are not closed: ${namesOf(open.sort(), sets)}`
  return open.length === 0 ? [] : [{ code: 'validator-without-accounts', reason }]
}

/** Warns of denied validators that still have voting power, or may get it by a request. A denial stops a validator only
 *  at this node, and costs the network its vote, so the validator must still be removed or given new keys. It also
 *  names the denials of other validators that this node does not follow. */
export function denialWarnings(
  {
    network,
    sets,
  }: {
    readonly network: Pick<Network, 'access' | 'peerId'>
    readonly sets: Pick<ValidatorSets, 'newest' | 'validatorPeers'>
  },
  requests: readonly OpenRequestView[] = [],
): WarningView[] {
  const isDenied = (peer: PeerId) => peer !== network.peerId && network.access.isDenied(peer)
  const denied = [...sets.validatorPeers.newest].filter(isDenied)
  const { notAdopted } = network.access.denials
  const reasons = [
    notAdopted.length === 0
      ? undefined
      : `this node admits ${namesOf(notAdopted, sets)}, which validators with f + 1 voting power deny, because the rest would be no quorum; if they are right, run "diseq access deny ${notAdopted.join(' ')}"`,
    denied.length === 0
      ? undefined
      : `this node denies validators that still have voting power; they can read and write through any node that has not denied them: ${namesOf(denied, sets)}`,
    irrevocableRequestsText(requests),
  ].filter((reason) => reason !== undefined)
  return reasons.length === 0 ? [] : [{ code: 'validator-denied', reason: reasons.join('; and ') }]
}

/** Names the requests that would give denied keys voting power, and may need no further signature from anyone else. */
export function irrevocableRequestsText(requests: readonly OpenRequestView[]): string | undefined {
  const texts = requests.flatMap((request) => {
    const { id, mayHaveQuorum, beneficiaries } = request
    const keys = mayHaveQuorum ? request.deniedKeys : []
    const names = beneficiaries
      .filter(({ peerId }) => keys.includes(peerId))
      .map(({ name, peerId }) => (name ? nameText(name) : peerId))
    return names.length > 0 ? `${id ?? 'a file'} (for ${shortList(names)})` : []
  })
  if (texts.length === 0) return undefined
  return `a request that gives denied keys voting power may have a quorum's signatures, and cannot be withdrawn: ${shortList(texts)}`
}

export function duplicateWarnings({
  network,
  sets,
}: {
  readonly network: Pick<Network, 'duplicates' | 'access'>
  readonly sets: Pick<ValidatorSets, 'newest'>
}): WarningView[] {
  const found = network
    .duplicates()
    .slice(0, namedMax)
    .map(({ peer, hosts }) => {
      const isPrivate = network.access.lists.privatePeerIds.includes(peer)
      return `${namesOf([peer], sets)}${isPrivate ? '' : `, from ${hosts.join(' and ')}`}`
    })
  const reason = `two processes use the peer id of ${found.join('; and of ')}`
  return found.length === 0 ? [] : [{ code: 'duplicate-peer', reason }]
}

export function namesOf(peers: readonly PeerId[], { newest }: Pick<ValidatorSets, 'newest'>): string {
  const nameOf = (peer: PeerId) => newest.set.validators.find(({ peerId }) => peerId === peer)?.name || peer
  return shortList(peers.map(nameOf))
}

export function shortList(names: readonly string[]): string {
  const more = names.length > namedMax ? ` and ${names.length - namedMax} more` : ''
  return `${names.slice(0, namedMax).join(', ')}${more}`
}

/** Adds the likely causes when a permissioned node reaches no quorum. A validator's second node, such as a standby, is in
 *  no validator set, so the other validators must allowlist it. A restored node may know only outdated validators. */
export function withAllowlistHint(readiness: Readiness, { network, sets }: Sources): Readiness {
  if (readiness.isReady || (readiness.code !== 'no-quorum' && readiness.code !== 'no-validators'))
    return readiness
  const permissions = network.permissions()
  if (permissions === undefined) return readiness
  const { newest } = sets.validatorPeers
  if (permissions.isNeverConfirmed) {
    const refusal = newest.has(network.peerId)
      ? 'this node, its keys are outdated or denied'
      : `this node, ask them to allow ${network.peerId}`
    const remedy = `ask another operator whether the chain is running. If the validators have changed since this node's last block, ${allowAdvice}. If "diseq access" on another node shows that it refuses ${refusal}. Otherwise start the validators, or open their ports`
    return { ...readiness, remedy }
  }
  const reasons = [readiness.reason]
  if (readiness.code === 'no-quorum' && !newest.has(network.peerId))
    reasons.push(`the other validators must have ${network.peerId} on their allowlists`)
  if (readiness.code === 'no-validators')
    reasons.push('"diseq access" on another node shows whether it refuses this one')
  if (permissions.isSearching)
    reasons.push(`if the validators have changed since its last block, ${allowAdvice}`)
  return reasons.length === 1 ? readiness : { ...readiness, reason: reasons.join('; ') }
}
