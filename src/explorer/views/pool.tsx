// Pending messages: their age, and the validators whose pool commitments list them.
import { durationOf } from '../../core/codec/index.ts'
import {
  Card,
  countOf,
  Link,
  NamespaceLink,
  Page,
  Placeholder,
  Stats,
  sizeOf,
  Table,
  validatorNames,
} from '../components/common.tsx'
import { useAsync, useNow } from '../components/hooks.ts'
import { ContentPreview } from '../components/message-content.tsx'
import { finalHeight, status } from '../data/feed.ts'
import { loadPool } from '../data/pool.ts'

export function PoolView() {
  const now = useNow()
  const loaded = useAsync(loadPool, [], { pollMs: 1_000 })
  const pool = loaded.value
  const height = finalHeight.value + 1
  const maxBytes = status.value?.pool.maxBytes
  const waitMs = pool?.expectedWaitMs
  return (
    <Page title="Pool" lead="Messages that this node has received and that are not final yet.">
      <Stats
        items={[
          ['Pending', pool?.messageCount.toLocaleString(), 'messages'],
          ['Memory', pool && sizeOf(pool.sizeBytes), maxBytes === undefined ? '' : `of ${sizeOf(maxBytes)}`],
          [
            'Expected wait',
            typeof waitMs === 'number' ? durationOf(waitMs) : undefined,
            'if blocks are full',
          ],
        ]}
      />
      <Card title="Pending messages">
        {pool === undefined || pool.messages.length === 0 ? (
          <Placeholder loaded={loaded} empty="The pool is empty." />
        ) : (
          <Table label="Pending messages" columns={['Message', 'Namespace', 'Listed by?', '>Waiting']}>
            {pool.messages.map(({ receivedAt, listedBy = [], ...message }) => (
              <tr key={message.id}>
                <td class="fill">
                  <Link to={{ view: 'message', id: message.id }} class="plain">
                    <ContentPreview message={{ height, ...message }} />
                  </Link>
                </td>
                <td>
                  <NamespaceLink namespace={message.namespace} />
                </td>
                <td class="extra brief">{validatorNames(listedBy) || '–'}</td>
                <td class="number">{durationOf(Math.max(0, now - receivedAt))}</td>
              </tr>
            ))}
          </Table>
        )}
        {pool !== undefined && pool.messages.length < pool.messageCount && (
          <p class="note">
            Showing the first {pool.messages.length.toLocaleString()} of{' '}
            {countOf(pool.messageCount, 'pending message')}.
          </p>
        )}
      </Card>
    </Page>
  )
}
