// The account of the user's token: its quota on this node, and what its namespaces have added to the chain.
import { useState } from 'preact/hooks'
import type { AccountReply, Usage } from '../../client/index.ts'
import { Card, Facts, LinkButton, NamespaceLink, Page, Placeholder, Table } from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { getJson } from '../data/api.ts'
import { account } from '../data/feed.ts'
import { visibleName } from '../logic/names.ts'

type UsagePage = Usage & { readonly next: string | null }

const readWords = { none: 'no messages', own: 'its own namespaces', all: 'everything' } as const
const monthCount = 12

export function AccountView({ after }: { after?: string | undefined }) {
  const own = account.value
  if (own === undefined) return <Placeholder loaded={{}} />
  return (
    <Page
      title={own.name === null ? 'Account' : `Account ${visibleName(own.name)}`}
      lead={
        own.name === null ? 'What this node allows without a token.' : 'What this node allows your token.'
      }
      actions={<LinkButton to={own.bytesPerDay !== 0 && { view: 'send' }}>Send a message</LinkButton>}
    >
      <div class="stack">
        <Terms {...own} />
        {own.read !== 'none' && <UsageCard after={after} />}
      </div>
    </Page>
  )
}

function Terms({ namespaces, read, bytesPerDay, burstBytes, balanceBytes }: AccountReply) {
  const balance = `${balanceBytes?.toLocaleString()} of ${burstBytes?.toLocaleString()} bytes`
  return (
    <Card>
      <Facts
        rows={[
          ['Namespaces', namespaces === null ? 'all' : namespaces.map(visibleName).join(', ') || 'none'],
          ['May read', readWords[read]],
          ['Quota', bytesPerDay === null ? 'unlimited' : `${bytesPerDay.toLocaleString()} bytes/day`],
          ['Balance', balanceBytes === null ? undefined : balance],
        ]}
      />
    </Card>
  )
}

function UsageCard({ after }: { after: string | undefined }) {
  const [month, setMonth] = useState('')
  const query = new URLSearchParams({
    limit: '100',
    ...periodOf(month),
    ...(after !== undefined && { after }),
  })
  const loaded = useAsync(() => getJson<UsagePage>(`/v1/usage?${query}`), [String(query)])
  const page = loaded.value
  const next = page?.next ?? null
  const choice = (
    <select aria-label="Period" value={month} onChange={(event) => setMonth(event.currentTarget.value)}>
      <option value="">All blocks</option>
      {recentMonths().map((each) => (
        <option key={each} value={each}>
          {each} (UTC)
        </option>
      ))}
    </select>
  )
  return (
    <Card title="Usage" aside={choice}>
      {page === undefined || page.namespaces.length === 0 ? (
        <Placeholder
          loaded={loaded}
          empty={after === undefined && next === null ? 'No messages in this period.' : 'None on this page.'}
        />
      ) : (
        <UsageTable {...page} isWhole={after === undefined && next === null} />
      )}
      {page?.isPruned && (
        <p class="note">The blocks before {page.from.toLocaleString()} are pruned, and not counted.</p>
      )}
      {page?.isOpen && month !== '' && (
        <p class="note">This period is still open, so the figures may grow.</p>
      )}
      <div class="actions">
        <LinkButton to={after !== undefined && { view: 'account' }}>← First</LinkButton>
        <LinkButton to={next !== null && { view: 'account', after: next }}>Next →</LinkButton>
      </div>
    </Card>
  )
}

function UsageTable({ namespaces, total, isWhole }: Usage & { isWhole: boolean }) {
  const cellsOf = ({ messages, bytes }: Usage['total']) => (
    <>
      <td class="number">{messages.toLocaleString()}</td>
      <td class="number">{bytes.toLocaleString()}</td>
    </>
  )
  return (
    <Table label="Usage by namespace" columns={['Namespace', '>Messages', '>Bytes']}>
      {namespaces.map((usage) => (
        <tr key={usage.namespace}>
          <td>
            <NamespaceLink namespace={usage.namespace} />
          </td>
          {cellsOf(usage)}
        </tr>
      ))}
      <tr>
        <td>{isWhole ? 'Total' : 'Total of this page'}</td>
        {cellsOf(total)}
      </tr>
    </Table>
  )
}

/** Newest first, as `2030-01`. */
function recentMonths(): string[] {
  const now = new Date()
  return Array.from({ length: monthCount }, (_, back) =>
    new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back)).toISOString().slice(0, 7),
  )
}

function periodOf(month: string): Record<string, string> {
  if (month === '') return {}
  const start = new Date(month)
  return { since: String(start.getTime()), until: String(start.setUTCMonth(start.getUTCMonth() + 1)) }
}
