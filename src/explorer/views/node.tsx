// The node that serves the explorer: alarms, identity, storage and peers for everyone; the log level for local users.
import type { NodeStatus } from '../../client/index.ts'
import { durationOf } from '../../core/codec/index.ts'
import { atCurrentRate, blockRateText, diskText, historyText } from '../../util/rate-text.ts'
import {
  Card,
  countOf,
  Facts,
  Hash,
  LinkButton,
  Page,
  Placeholder,
  sizeOf,
  Stats,
  Table,
  Time,
  validatorName,
  Verdict,
} from '../components/common.tsx'
import { useAsync, useNow } from '../components/hooks.ts'
import { getReport } from '../data/api.ts'
import { status } from '../data/feed.ts'
import type { OperatorView, PeerView } from '../data/replies.ts'

/** Elsewhere a proxy may refuse `/v1/operator`, as it does `/metrics`. */
const isLocal = /^(localhost|127\.|\[::1\])/.test(location.hostname)

export function NodeView() {
  const now = useNow()
  const node = status.value
  if (node === undefined) return null
  return (
    <Page
      title="Node"
      lead="The node that serves this explorer."
      actions={<LinkButton to={{ view: 'compare' }}>Compare with another node</LinkButton>}
    >
      {node.alarms.map((alarm) => (
        <Alarm key={alarm.name} {...alarm} />
      ))}
      <Stats
        items={[
          [
            'Role',
            node.validator === null ? 'Follower' : 'Validator',
            node.validator === null ? 'does not vote' : validatorName(node.validator),
          ],
          ['Version', node.version, `up to protocol ${node.protocol}`],
          ['Uptime', durationOf(Math.max(0, now - node.startedAt)), node.isReady ? 'ready' : 'not ready'],
        ]}
      />
      <Card title="Identity">
        <Facts
          rows={[
            ['Peer id', <code>{node.peerId}</code>],
            ['Chain', `${node.chainId}, protocol ${node.rules}, ${node.faultModel} fault model`],
            ['Genesis hash', <code>{node.genesisHash}</code>],
            ['Not ready', node.reason],
          ]}
        />
      </Card>
      <Storage {...node} />
      <Peers />
      {isLocal ? <Operations /> : <p class="quiet">The log level is shown only on the node’s own machine.</p>}
    </Page>
  )
}

function Storage(node: NodeStatus) {
  const { firstHeight, finalHeight, firstBlockTime, history, eraBlocks, blocksPerDay, disk } = node
  const stored = `${firstHeight.toLocaleString()} to ${finalHeight.toLocaleString()}`
  return (
    <Card title="Storage">
      <Facts
        rows={[
          ['Stored blocks', finalHeight === 0 ? 'none' : stored],
          ['Oldest block', firstBlockTime === undefined ? undefined : <Time at={firstBlockTime} />],
          ['History', history && historyText(history, eraBlocks)],
          ['Block rate', blocksPerDay ? blockRateText(blocksPerDay) : undefined],
          [
            'Era',
            eraBlocks ? countOf(eraBlocks, 'block') + atCurrentRate(eraBlocks, blocksPerDay) : undefined,
          ],
          ['Disk', disk && diskText(disk, sizeOf)],
        ]}
      />
    </Card>
  )
}

function Peers() {
  const loaded = useAsync(() => getReport<{ peers: readonly PeerView[] }>('/v1/peers'), [])
  const peers = (loaded.value?.peers ?? []).toSorted(
    (a, b) => (a.validator ?? Infinity) - (b.validator ?? Infinity) || 0,
  )
  return (
    <Card title="Peers" aside={loaded.value && `${peers.length} connected`}>
      {peers.length === 0 ? (
        <Placeholder loaded={loaded} empty="No peers are connected." />
      ) : (
        <Table label="Peers" columns={['Peer', 'Peer id?', 'Address?', 'Direction?', '>Height', '>Latency']}>
          {peers.map(({ peerId, validator, address, direction, finalHeight, latencyMs }) => (
            <tr key={peerId}>
              <th scope="row">{validator === null ? 'follower' : validatorName(validator)}</th>
              <td class="extra quiet">
                <Hash of={peerId} />
              </td>
              <td class="extra">
                <code class="whole">{address.replace(/\/p2p\/\w+$/, '')}</code>
              </td>
              <td class="extra">{direction}</td>
              <td class="number">{finalHeight?.toLocaleString() ?? '–'}</td>
              <td class="number">{typeof latencyMs === 'number' ? durationOf(latencyMs) : '–'}</td>
            </tr>
          ))}
        </Table>
      )}
    </Card>
  )
}

function Operations() {
  const loaded = useAsync(() => getReport<OperatorView>('/v1/operator'), [])
  if (loaded.value === undefined) return <Placeholder loaded={loaded} />
  const { alarms, unreachable, logLevel } = loaded.value
  return (
    <>
      {unreachable.length > 0 && (
        <Card title="Unreachable peers">
          <Table label="Unreachable peers" columns={['Peer', 'Address', 'Reason']}>
            {unreachable.map(({ peerId, validator, address, reason }) => (
              <tr key={`${peerId} ${address}`}>
                <th scope="row" class="whole">
                  {validator === null ? (peerId ?? 'bootstrap peer') : validatorName(validator)}
                </th>
                <td>
                  <code class="whole">{address}</code>
                </td>
                <td>{reason}</td>
              </tr>
            ))}
          </Table>
        </Card>
      )}
      <Card title="Operations">
        <Facts
          rows={[
            ['Alarms', alarms.length === 0 ? 'none' : alarms.map(({ name }) => name).join(', ')],
            [
              'Connectivity',
              unreachable.length === 0 ? 'All validators and bootstrap peers are reachable.' : undefined,
            ],
            ['Log level', logLevel],
          ]}
        />
      </Card>
    </>
  )
}

function Alarm({ name, problem, remedy }: OperatorView['alarms'][number]) {
  return (
    <Verdict ok={false}>
      <strong>{name}</strong>: {problem}
      <br />
      Action: {remedy.split('`').map((part, at) => (at % 2 === 1 ? <code key={part}>{part}</code> : part))}
    </Verdict>
  )
}
