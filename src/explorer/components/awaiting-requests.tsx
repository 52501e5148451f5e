// Change requests that await this node's operator. The explorer cannot sign them: it only shows the command.
import { status } from '../data/feed.ts'
import { Card } from './common.tsx'

const requestsShown = 3

export function AwaitingRequests() {
  const requests = status.value?.changeRequests ?? []
  if (requests.length === 0) return null
  return (
    <Card title="Change requests that await this validator">
      {requests.slice(0, requestsShown).map(({ id, summary, signedBy, action }) => (
        <p key={id}>
          <strong>{summary}</strong>, signed by {signedBy}. To review it, run{' '}
          <code>{`diseq validators ${action === 'sign' ? action : 'requests'} ${id}`}</code>
          {action === 'sign' ? (
            '.'
          ) : (
            <>
              {action === 'switch-keys' && (
                <>
                  . Stop the node, run <code>diseq keys --rotate --finish</code>, start it
                </>
              )}
              , and then run <code>{`diseq validators submit ${id}`}</code>.
            </>
          )}
        </p>
      ))}
      {requests.length > requestsShown && (
        <p>
          <code>diseq validators requests</code> lists {requests.length - requestsShown} more.
        </p>
      )}
    </Card>
  )
}
