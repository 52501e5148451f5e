// Ends the access of a removed validator's own clients and peers (protocol C13). Its node still receives blocks, to hand over its
// messages, answer sealed ones and sign attester lists, but nobody else may read those blocks or write through it.
import type { Accounts } from '../../../state/accounts/index.ts'
import { type Network, outgoingGraceMs } from '../../network/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Header, TimeMs } from '../../../core/types/index.ts'
import type { OpenHome } from '../open-home.ts'

/** Peers end the grace period by their own clocks. A block later than this shows that one of them lists the node as a follower. */
const followerAfterMs = outgoingGraceMs + 60_000

export async function watchOwnRemoval(
  { sets, store, role }: Pick<OpenHome, 'sets' | 'store' | 'role'>,
  replica: Pick<ChainReplica, 'onFinal' | 'head'>,
  accounts: Accounts,
  network: Pick<Network, 'guards'>,
): Promise<void> {
  const { votingKey } = role.keys
  const lastHeightOfTerm = () => (sets.leftAt(votingKey) ?? Number.POSITIVE_INFINITY) - 1
  const hasLeft = lastHeightOfTerm() <= store.tip.height
  let leftTime: TimeMs | undefined = hasLeft
    ? (await store.readHeader(lastHeightOfTerm()))?.header.time
    : undefined
  const review = ({ height, time }: Pick<Header, 'height' | 'time'>) => {
    if (height === lastHeightOfTerm()) leftTime = time
    const hasPower = (sets.newest.powers[sets.indexOf(votingKey) ?? -1] ?? 0) > 0
    const isInGrace =
      !hasPower && height >= lastHeightOfTerm() && leftTime !== undefined && time < leftTime + followerAfterMs
    // Anybody may follow an open network, so a removal takes no right away there.
    const isOutgoing = isInGrace && network.guards.isPermissioned
    if (isOutgoing === accounts.isOutgoing) return
    accounts.isOutgoing = isOutgoing
    accounts.recheck()
  }
  review(replica.head.state)
  replica.onFinal(({ final }) => review(final.block.header))
  // Accounts or a host can make the node permissioned while the chain is idle.
  accounts.onChange(() => review(replica.head.state))
}
