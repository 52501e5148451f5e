import { useState } from 'preact/hooks'
import { decodeEnvelope, isOpeningTraffic } from '../../core/codec/index.ts'
import { peekSealed } from '../../client/sealed/scheme.ts'
import { isConfined } from '../data/feed.ts'
import { senders } from '../data/senders.ts'
import { timeText } from '../logic/times.ts'
import { ageOf, countOf, Hash, Link, NamespaceLink, Table } from './common.tsx'
import { useNow } from './hooks.ts'
import { ContentLine, type MessageAt, useContent } from './message-content.tsx'
import { SenderBadge } from './sender.tsx'

export const firstRows = 100
const moreRows = 1_000

export type MessageRow = MessageAt & { readonly index: number }

type Column = 'Namespace' | 'Id' | 'Age'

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
  omit: Column
}) {
  const [rows, setRows] = useState(firstRows)
  const showMore = (): void => {
    setRows(rows + moreRows)
    onMore?.(rows + moreRows)
  }
  const signed = new Set(
    messages.filter(({ data }) => decodeEnvelope(data)).map(({ namespace }) => namespace),
  )
  // A namespace may hold nothing but unsigned messages that claim to be from someone on the list.
  const expectsSigned = omit === 'Namespace' && senders.value !== undefined
  const hasSenders = expectsSigned || signed.size > 0
  const columns = ['Position', ...(hasSenders ? ['Sender'] : []), 'Message', 'Namespace', 'Id?', '>Age?']
  return (
    <>
      <Table label="Messages" columns={columns.filter((name) => !name.includes(omit))}>
        {messages.slice(0, rows).map((message) => (
          <Row
            key={message.id}
            {...{ message, omit, hasSenders }}
            marksUnsigned={expectsSigned || signed.has(message.namespace)}
          />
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

/** The messages of one namespace. If it has sealed ones, their requests to open and answers are hidden at first. */
export function NamespaceTable({ messages }: { messages: readonly MessageRow[] }) {
  const [isFolded, setFolded] = useState(true)
  const own = messages.some(peekSealed) ? messages.filter(({ data }) => !isOpeningTraffic(data)) : messages
  return (
    <>
      <MessageTable messages={isFolded ? own : messages} omit="Namespace" />
      {own.length < messages.length && (
        <p class="note inline">
          {countOf(messages.length - own.length, 'protocol message')} {isFolded ? 'folded' : 'shown'}:
          requests to open and decryption shares.
          <button type="button" onClick={() => setFolded(!isFolded)}>
            {isFolded ? 'Show them' : 'Fold them'}
          </button>
        </p>
      )}
    </>
  )
}

function Row({
  message,
  omit,
  hasSenders,
  marksUnsigned,
}: {
  message: MessageRow
  omit: Column
  hasSenders: boolean
  marksUnsigned: boolean
}) {
  const content = useContent(message)
  const { id, height, index, namespace, time } = message
  return (
    <tr>
      <td class="brief">
        <Link
          to={isConfined.value ? { view: 'message', id } : { view: 'block', height }}
          title="Block and index"
        >
          {height.toLocaleString()}
          <span class="quiet">/{index}</span>
        </Link>
      </td>
      {hasSenders && <td>{content && <SenderBadge {...{ content, height, marksUnsigned }} />}</td>}
      <td class="fill">
        <Link to={{ view: 'message', id }} class="plain content">
          <ContentLine message={message} content={content} />
        </Link>
      </td>
      {omit !== 'Namespace' && (
        <td>
          <NamespaceLink namespace={namespace} />
        </td>
      )}
      {omit !== 'Id' && (
        <td class="extra brief quiet">
          <Hash of={id} />
        </td>
      )}
      {omit !== 'Age' && <Age time={time} />}
    </tr>
  )
}

function Age({ time }: { time: number | undefined }) {
  const now = useNow()
  return (
    <td class="extra number quiet" title={time === undefined ? undefined : timeText(time)}>
      {time === undefined ? '–' : ageOf(time, now)}
    </td>
  )
}
