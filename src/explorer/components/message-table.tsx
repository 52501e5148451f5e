import { useState } from 'preact/hooks'
import { ageOf, Hash, Link, NamespaceLink, Table } from './common.tsx'
import { useNow } from './hooks.ts'
import { ContentPreview, type MessageAt } from './message-content.tsx'

export const firstRows = 100
const moreRows = 1_000

export type MessageRow = MessageAt & { readonly index: number; readonly time?: number }

export function MessageTable({
  messages,
  total = messages.length,
  onMore,
  omit,
}: {
  messages: readonly MessageRow[]
  /** Number of messages available, if more than those loaded. */
  total?: number
  /** Called with the new number of rows when the user asks for more. */
  onMore?: (count: number) => void
  /** The column to leave out. */
  omit: 'Namespace' | 'Id' | 'Age'
}) {
  const [rows, setRows] = useState(firstRows)
  const showMore = (): void => {
    setRows(rows + moreRows)
    onMore?.(rows + moreRows)
  }
  const columns = ['Position', 'Message', 'Namespace', 'Id?', '>Age?'].filter((name) => !name.includes(omit))
  return (
    <>
      <Table label="Messages" columns={columns}>
        {messages.slice(0, rows).map((message) => (
          <tr key={message.id}>
            <td class="brief">
              <Link to={{ view: 'block', height: message.height }} title="Block and index">
                {message.height.toLocaleString()}
                <span class="quiet">/{message.index}</span>
              </Link>
            </td>
            <td class="fill">
              <Link to={{ view: 'message', id: message.id }} class="plain">
                <ContentPreview message={message} />
              </Link>
            </td>
            {omit !== 'Namespace' && (
              <td>
                <NamespaceLink namespace={message.namespace} />
              </td>
            )}
            {omit !== 'Id' && (
              <td class="extra brief quiet">
                <Hash of={message.id} />
              </td>
            )}
            {omit !== 'Age' && <Age time={message.time} />}
          </tr>
        ))}
      </Table>
      {total > rows && (
        <p class="note">
          <button type="button" onClick={showMore}>
            Show more of {total.toLocaleString()}
          </button>
        </p>
      )}
    </>
  )
}

function Age({ time }: { time: number | undefined }) {
  const now = useNow()
  return <td class="extra number quiet">{time === undefined ? '–' : ageOf(time, now)}</td>
}
