// The tables of `diseq access`.
import type {
  AccessView,
  OwnerView,
  RightsView,
  SightingView,
} from '../../../node/process/api/access-view.ts'
import { formatText, formatTime, plural, table } from '../../format.ts'
import { ownerText } from '../../owners.ts'

type Row = readonly string[]

export function accessReport(view: AccessView): string {
  const peers = view.peers.flatMap((peer) => {
    const why = peer.reasons.includes('denylist') ? 'denylist' : peer.reasons.join(', ').replace('-', ' ')
    const until = peer.until === null ? '' : ` until ${timeOf(peer.until)}`
    const cells = [peer.name ?? '-', ...rightsOf(peer), why + until + whose(peer.owner)]
    const [first = [], ...others] = withSightings(cells, peer.seen, peer.isConnected)
    return [[...first, peer.peerId], ...others]
  })
  const accounts = view.accounts.flatMap((account) => {
    const { name, monitors, tokenCount, owner, seen } = account
    return withSightings(
      [name, ...rightsOf(account, monitors), plural(tokenCount, 'token') + whose(owner)],
      seen,
    )
  })
  const refused = [
    ...view.refusedPeers.map(({ peerId, host, time }) => {
      const name = view.peers.find((peer) => peer.peerId === peerId)?.name
      return [`peer ${name ?? peerId}`, timeOf(time), host]
    }),
    ...view.refusedTokens.map(({ hash, account, reason, host, time }) => [
      `token ${hash}${account === null ? '' : ` of ${account}`} (${reason})`,
      timeOf(time),
      host,
    ]),
  ]
  // An open node admits anybody, so owners mean little there.
  const unowned =
    view.anonymousPeers.reads.length > 0
      ? []
      : view.unowned.map(({ kind, id }) => [`${kind} ${id}`, 'no owner'])
  const restored = view.restored.map(({ kind, id }) => [
    `${kind} ${id}`,
    'restored from a backup or snapshot',
  ])
  const columns = ['reads', 'writes', 'why', 'last seen', 'from']
  const tables: Row[][] = [
    [['peer', ...columns, 'id'], ...peers, ['(any other)', ...rightsOf(view.anonymousPeers)]],
    [['account', ...columns], ...accounts, ['(no token)', ...rightsOf(view.anonymousClients)]],
    ...(restored.length === 0 ? [] : [[['refused until confirmed', 'why'], ...restored]]),
    ...(unowned.length === 0 ? [] : [[['refused on a closed node', 'why'], ...unowned]]),
    ...(refused.length === 0 ? [] : [[['refused', 'last seen', 'from'], ...refused]]),
  ]
  return tables.map((rows) => table(rows.map((row) => row.map(formatText))).replace(/ +$/gm, '')).join('\n\n')
}

function whose(owner: OwnerView | null): string {
  return owner ? `, of ${ownerText(owner)}` : ''
}

/** One row for each address. */
function withSightings(cells: Row, seen: readonly SightingView[], isConnected = false): Row[] {
  if (seen.length === 0) return [[...cells, 'never', '']]
  return seen.map(({ host, time }, at) => [
    ...(at === 0 ? cells : cells.map(() => '')),
    isConnected && time === seen[0]?.time ? 'now' : timeOf(time),
    host,
  ])
}

function rightsOf({ reads, writes }: RightsView, monitors = false): Row {
  const textOf = (names: readonly string[]) => (names.includes('*') ? 'all' : names.join(' ') || 'none')
  return [monitors && reads.length === 0 ? 'metrics' : textOf(reads), textOf(writes)]
}

function timeOf(timeMs: number): string {
  return formatTime(timeMs).replace(/\.\d+$/, '')
}
