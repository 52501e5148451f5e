// What `diseq restore` and `diseq signing resume` say about the peers and tokens of an old copy. Any of them may have been
// revoked since.
import { heldCredentials } from '../../../state/home/held-access.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { isSignerHome } from '../../../state/home/keys.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { quietly } from '../../../util/quietly.ts'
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
const heldNotice =
  'The node refuses the restored peers, tokens and anonymous rights until you then run "diseq access confirm". Validators can connect meanwhile, but sentries stay out until then.'

/** Never throws, because the home is complete. */
export async function revivedAccess(home: string): Promise<Revived> {
  // A signer admits neither peers nor tokens.
  if (isSignerHome(home)) return { revived: { peers: [], accounts: [] }, lines: [] }
  // The service's variables can admit entries that the home's files do not show.
  const notices = quietly(() => heldCredentials(homePaths(home).heldAccess).size) === 0 ? [] : [heldNotice]
  let view: AccessView
  try {
    view = await storedView(home)
  } catch (error) {
    return {
      revived: null,
      lines: [
        formatText(`Cannot list the peers and tokens that it admits: ${(error as Error).message}`),
        ...notices,
      ],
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
    'Besides the validators, its settings admit these, even if you have revoked them since this copy was made:',
    table(rows.map((row) => row.map(formatText))),
    `Correct them with "diseq access" and "diseq accounts" (--home ${shellWord(home)}). An entry of a validator that has left needs nothing.`,
  ]
  return { revived: { peers, accounts }, lines: [...(rows.length === 0 ? [] : lines), ...notices] }
}
