// The operator's view of a running node, for `/v1/operator`.
import type { ApiPorts, LogLevel, OperatorView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { Replica } from '../../replica/index.ts'
import type { Disks } from './disk-forecast.ts'

export interface OperatorSources {
  readonly replica: Replica
  readonly network: Network
  readonly disk: Pick<Disks, 'forecast'>
  /** A logger whose level may be changed. */
  readonly log: { level?: string }
}

/** @param ports the same node's public API ports. */
export function operatorView(
  { replica, network, disk, log }: OperatorSources,
  ports: Pick<ApiPorts, 'status'>,
): OperatorView {
  const { members } = replica.sets
  const unreachable = network.unreachable().map(({ peer, address, reason }) => ({
    peerId: peer ?? null,
    validator: peer === undefined ? null : (members.get(peer) ?? null),
    address,
    reason,
  }))
  const refused = network.refused().map(({ peer, ...rest }) => ({
    peerId: peer,
    ...rest,
  }))
  const { alarms } = ports.status()
  return {
    p2pAddresses: network.addresses(),
    alarms,
    unreachable,
    refused,
    disk: disk.forecast,
    logLevel: (log.level ?? 'info') as LogLevel,
  }
}
