// Feeds a running node's state to the operator log.
import type { ApiPorts } from '../../api/index.ts'
import { isHeightStarted } from '../../consensus/index.ts'
import type { Network } from '../../network/index.ts'
import type { Replica } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import type { Genesis } from '../../types/index.ts'
import { systemClock } from '../clock.ts'
import { type NodeSnapshot, OperatorLog } from './operator-log.ts'

interface WatchedNode {
  readonly genesis: Genesis
  readonly replica: Replica
  readonly network: Network
  readonly ports: Pick<ApiPorts, 'readiness' | 'status' | 'validators'>
  readonly warnings: () => NodeSnapshot['warnings']
  readonly membership: () => NodeSnapshot['membership']
  readonly version: string
  readonly httpAddress: string
  readonly log: Log
}

/** Logs the node's identity and starts the operator log. Returns a function that stops it. */
export function watchForOperator(node: WatchedNode): () => void {
  const { genesis, replica, version, httpAddress, log } = node
  const { validator } = replica
  const about = { version, chain: genesis.chainId, genesis: genesis.hash, http: httpAddress }
  if (validator === undefined) log.info(about, 'running as a follower (non-voting)')
  else log.info({ ...about, validator }, 'running as a validator')
  const operatorLog = new OperatorLog({
    log,
    clock: systemClock,
    nameOf: (index) => replica.sets.newest.set.validators[index]?.name ?? '',
    snapshot: () => snapshotOf(node),
  })
  const end = replica.onFinal(({ messageIds, final }) =>
    operatorLog.onFinal({ messageCount: messageIds.length, failedViews: final.finalization.view }),
  )
  operatorLog.start()
  return () => {
    end()
    operatorLog.stop()
  }
}

function snapshotOf({ replica, network, ports, warnings, membership }: WatchedNode): NodeSnapshot {
  const { core, head, mempool } = replica
  const others = [...replica.sets.next.powers.entries()].flatMap(([index, power]) =>
    power > 0 && index !== replica.validator ? [index] : [],
  )
  const { health, alarms } = ports.status()
  const { validators } = ports.validators()
  return {
    readiness: ports.readiness(),
    health,
    alarms,
    absent: others.filter((index) => validators[index]?.signing.code === 'absent'),
    warnings: warnings(),
    membership: membership(),
    connected: network.peers().flatMap((peer) => peer.validator ?? []),
    finalHeight: head.state.height,
    view: core.view,
    isUnderWay: mempool.held().size > 0 || isHeightStarted(core),
    unheard: others.filter((index) => !core.heardFrom.has(index)),
  }
}
