// What `diseq restore` says about the peers and tokens of a backup. Any of them may have been revoked since.
import { isSignerHome } from '../../../home/keys.ts'
import type { AccessView } from '../../../node/api/access-view.ts'
import { formatText, shellWord, table } from '../../format.ts'
import { ownerText } from '../../owners.ts'
import { isAnonymous } from '../accounts/entry-edits.ts'
import { storedView } from './view.ts'

interface Revived {
  /** For the JSON output; null if the home's files cannot be read. */
  readonly revived: Pick<AccessView, 'peers' | 'accounts'> | null
  readonly lines: readonly string[]
}

const listReasons: readonly string[] = ['allowlist', 'persistentPeers', 'privatePeerIds', 'account']

/** Never throws, because the restore is complete. */
export async function revivedAccess(home: string): Promise<Revived> {
  // A signer admits neither peers nor tokens.
  if (isSignerHome(home)) return { revived: { peers: [], accounts: [] }, lines: [] }
  let view: AccessView
  try {
    view = await storedView(home)
  } catch (error) {
    return {
      revived: null,
      lines: [formatText(`Cannot list the peers and tokens that it admits: ${(error as Error).message}`)],
    }
  }
  const isLapsed = ({ owner }: Pick<AccessView['peers'][number], 'owner'>) => owner?.state === 'left'
  const peers = view.peers.filter(
    (peer) =>
      !isLapsed(peer) &&
      !peer.reasons.includes('denylist') &&
      peer.reasons.some((reason) => listReasons.includes(reason)),
  )
  const accounts = view.accounts.filter((account) => !isLapsed(account))
  const whose = ({ owner }: Pick<AccessView['peers'][number], 'owner'>) =>
    owner ? `of ${ownerText(owner)}` : 'no owner'
  const rows = [
    ...peers.map((peer) => [
      `  peer ${peer.peerId}`,
      peer.reasons.includes('account') ? `account ${peer.name}` : 'listed',
      whose(peer),
    ]),
    ...accounts.flatMap((account) =>
      account.tokens.map((hash) => [`  token ${hash}`, `account ${account.name}`, whose(account)]),
    ),
    ...view.restored.flatMap(({ id }) => (isAnonymous(id) ? [[`  ${id}`, 'without an account']] : [])),
  ]
  const lines = [
    'Besides the validators, its settings admit these, even if you have revoked them since the backup:',
    table(rows.map((row) => row.map(formatText))),
    `Correct them with "diseq access" and "diseq accounts" (--home ${shellWord(home)}). An entry of a validator that has left needs nothing.`,
    ...(view.restored.length === 0
      ? []
      : [
          'The node refuses the restored peers, tokens and anonymous rights until you then run "diseq access confirm".',
        ]),
  ]
  return { revived: { peers, accounts }, lines: rows.length === 0 ? [] : lines }
}
