// A node that starts in a closed network takes over the guards that it lacks (docs/run/permissioned.md). A restored home
// may be older than they are, and a new one never had them. A network that was launched closed needs none of this.
import { setTimeout as pause } from 'node:timers/promises'
import { type Accounts, restrictsReading } from '../../../state/accounts/index.ts'
import type { ApiPorts, SubmitRefusal } from '../../api/index.ts'
import { type Guard, lackingGuards } from '../../../state/home/guard-rules.ts'
import { recordGuards } from '../../../state/home/guards.ts'
import { type Guards, type Network, parseAddress } from '../../network/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { OpenHome } from '../open-home.ts'

const pollMs = 50
/** How long the API stays closed while too few peers have been met to tell. */
const holdMaxMs = 3_000
/** After a node has been ready for this long, its start is over. */
const settledAfterMs = 10_000

type Submit = ApiPorts['submitMessages']

const unknownNetwork: SubmitRefusal = {
  kind: 'refused',
  code: 'no-validator',
  reason:
    'this new node has yet to learn from its peers whether the network is closed; try another, or retry shortly',
}

const claims: Readonly<Record<Guard, (guards: Guards) => boolean>> = {
  permissioned: (guards: Guards) => guards.isPermissioned,
  requireAccounts: (guards: Guards) => guards.hasAccounts === true,
  closed: (guards: Guards) => guards.isClosed === true,
}

/** The reason of a node that stops in order to start again with the guards that it has recorded. */
export class GuardsAdopted extends Error {
  constructor() {
    super('the node has adopted the guards of its network')
    this.name = 'GuardsAdopted'
  }
}

interface Survey {
  /** What each peer claimed when this node first met it. A network that is closed later stops no running node. */
  readonly met: ReadonlyMap<PeerId, Guards>
  /** The combined voting power of some peers. */
  readonly powerOf: (peers: readonly PeerId[]) => number
  /** The power that may be faulty. */
  readonly faultyMax: number
  /** Peers whose word alone counts. */
  readonly hosts: readonly PeerId[]
  /** The node started without blocks, and is about to serve those of the peers that it has met, however few. */
  readonly isDependent: boolean
}

/** Whether the network has a guard: so many validators claim it that one of them is honest, or a host does, or all peers
 *  that the node depends on. */
export function isGuarded(guard: Guard, { met, powerOf, faultyMax, hosts, isDependent }: Survey): boolean {
  const claiming = [...met].flatMap(([peer, guards]) => (claims[guard](guards) ? peer : []))
  // Nodes of open networks look for `closed` too, and pass it on, so meeting a faulty validator first must not suffice.
  const isUnanimous = guard !== 'closed' && isDependent && met.size > 0 && claiming.length === met.size
  return isUnanimous || powerOf(claiming) > faultyMax || claiming.some((peer) => hosts.includes(peer))
}

interface StartingNode {
  readonly network: Network
  readonly replica: ChainReplica
  readonly accounts: Accounts
  readonly isReady: () => boolean
}

/** Stops the node with `GuardsAdopted` if its peers have a guard that it lacks, when it starts or becomes a validator.
 *  Resolves when the API may open, with a function that keeps writes out while the node cannot tell. */
export async function adoptGuards(home: OpenHome, node: StartingNode): Promise<(submit: Submit) => Submit> {
  const { replica, accounts } = node
  const isRestored = home.role.signing?.gap !== undefined
  const lacking = () =>
    lackingGuards(home.settings, { hasAccounts: accounts.file !== undefined, isRestored }).filter(
      (guard) => guard !== 'permissioned' || !restrictsReading(accounts.file ?? {}),
    )
  if (lacking().length === 0) return (submit) => submit
  let wasValidator = replica.validator !== undefined
  home.parts.add(
    replica.onFinal(() => {
      if (wasValidator || replica.validator === undefined) return
      wasValidator = true
      surveyPeers(home, node, () => lacking().filter((guard) => guard === 'closed'))
    }),
  )
  // An accepted write is passed on even after the node has closed itself. A validator of the genesis file that starts for the
  // first time is launching its network, and a node with accounts already restricts its writers.
  const isJoining =
    home.store.tip.height === 0 && (!wasValidator || isRestored) && accounts.file === undefined
  const { opening, foundOpen } = surveyPeers(home, node, lacking)
  // A node that was not asked to keep guards starts without delay.
  if (lacking().some((guard) => guard !== 'closed'))
    await home.parts.start(
      () => opening,
      async () => undefined,
    )
  return isJoining ? (submit) => afterVerdict(foundOpen, submit) : (submit) => submit
}

/** Holds writes, in their order, while the node meets its peers, and refuses those that would wait longer. */
function afterVerdict(foundOpen: Promise<void>, submit: Submit): Submit {
  let isOpen = false
  const opened = foundOpen.then(() => {
    isOpen = true
  })
  return async (...write) => {
    if (!isOpen) await Promise.race([opened, pause(holdMaxMs, undefined, { ref: false })])
    return isOpen ? submit(...write) : unknownNetwork
  }
}

interface RunningSurvey {
  /** Resolves once enough peers have been met, or could have. */
  readonly opening: Promise<void>
  /** Resolves once a peer that the node relies on lacks the guards too, or the survey has ended without finding one. */
  readonly foundOpen: Promise<void>
}

/** Surveys the peers until the node has been ready for a while. */
function surveyPeers(home: OpenHome, node: StartingNode, lacking: () => Guard[]): RunningSurvey {
  const { sets, parts } = home
  const { network, replica, accounts } = node
  const met = new Map<PeerId, Guards>()
  // A node that has run before may be needed, and is not stopped on one peer's word.
  const isNew = home.store.tip.height === 0
  const hosts = isNew ? hostsOf(home, replica) : []
  const powerOf = (peers: readonly PeerId[], own?: number) =>
    [...new Set([...peers.map((peer) => sets.members.get(peer)), own])].reduce<number>(
      (sum, index) => sum + (sets.next.powers[index ?? -1] ?? 0),
      0,
    )
  const opening = Promise.withResolvers<void>()
  const startedMs = performance.now()
  let readyMs = Number.POSITIVE_INFINITY
  const verdict = Promise.withResolvers<void>()
  const isOpen = (guards: Guards) => !lacking().some((guard) => claims[guard](guards))
  const timer = setInterval(() => {
    for (const [peer, guards] of network.peerGuards())
      if (!met.has(peer) && (sets.members.has(peer) || hosts.includes(peer))) met.set(peer, guards)
    const { faultyMax, quorum } = sets.next.thresholds
    const nowMs = performance.now()
    const isHoldOver =
      powerOf([...met.keys()], replica.validator) >= quorum ||
      hosts.some((peer) => met.has(peer)) ||
      nowMs - startedMs >= holdMaxMs
    const survey = { met, powerOf, faultyMax, hosts, isDependent: isNew && isHoldOver }
    // Anybody may run a bootstrap peer of an open network.
    const strict = { ...survey, hosts: hosts.filter((peer) => network.access.isTrusted(peer)) }
    const shown = lacking().filter((guard) => isGuarded(guard, guard === 'closed' ? strict : survey))
    // `closed` brings the others, and lets the node start without an accounts file.
    const found = shown.includes('closed') ? (['closed'] as const) : shown
    if (found.length > 0) {
      clearInterval(timer)
      home.log.warn({ peers: [...met.keys()] }, `the network is closed; turning ${found.join(' and ')} on`)
      adopt(home, found, accounts)
      return
    }
    if (isHoldOver) opening.resolve()
    if (node.isReady()) readyMs = Math.min(readyMs, nowMs)
    const isOver = nowMs - readyMs >= settledAfterMs
    if (isOver) clearInterval(timer)
    // A follower may reach the chain only through peers that it has found by itself, which cannot close it.
    if (isOver || (met.size === 0 ? node.isReady() : [...met.values()].some(isOpen))) verdict.resolve()
  }, pollMs)
  parts.add(() => clearInterval(timer))
  return { opening: opening.promise, foundOpen: verdict.promise }
}

/** A node without blocks may meet only the peers that its operator named: a follower its bootstrap peer, a validator its
 *  sentries. */
function hostsOf({ config }: OpenHome, { validator }: ChainReplica): PeerId[] {
  const addresses = [...config.persistentPeers, ...(validator === undefined ? config.bootstrap : [])]
  return addresses.flatMap((address) => parseAddress(address)?.peer ?? [])
}

function adopt({ home, config, parts, fail }: OpenHome, found: readonly Guard[], accounts: Accounts): void {
  const own = { ...config, requireAccounts: accounts.file === undefined ? 'off' : 'on' } as const
  try {
    recordGuards(home, { ...own, ...Object.fromEntries(found.map((guard) => [guard, 'on'])) })
  } catch (error) {
    fail(error)
    return
  }
  void parts.stop(new GuardsAdopted())
}
