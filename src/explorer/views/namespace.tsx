// One namespace: its whole log from the node's index, or a range of blocks with a proof that no message is missing.
import { useMemo } from 'preact/hooks'
import type { ProvenSpans } from '../../proofs/index.ts'
import { protocolOfSpans } from '../../sequencing/spans.ts'
import {
  Card,
  countOf,
  Download,
  Link,
  LinkButton,
  Page,
  Placeholder,
  Verdict,
} from '../components/common.tsx'
import { useAsync, useFrozenWhileInUse } from '../components/hooks.ts'
import { NamespaceTable } from '../components/message-table.tsx'
import { finalHeight, hasBlock, status } from '../data/feed.ts'
import { loadNamespaceProof, watchNamespace } from '../data/namespaces.ts'
import { senders } from '../data/senders.ts'
import { visibleName } from '../logic/names.ts'
import { describeRejection } from '../logic/rejection.ts'
import { hrefOf, type Route } from '../logic/routes.ts'

type NamespaceRoute = Route & { readonly view: 'namespace' }

export function NamespaceView(route: NamespaceRoute) {
  const { start, ...first } = route
  const { namespace, sender } = route
  const filter =
    sender === undefined
      ? undefined
      : { senders: senders.value ?? new Map(), name: sender === '*' ? undefined : sender }
  const load = useMemo(() => watchNamespace(namespace, { start, filter }), [filter && senders.value])
  const loaded = useAsync(load, [load])
  const { value: { summary, page } = {}, holder } = useFrozenWhileInUse(loaded.value)
  const newest = page?.messages[0]
  // A span proof can afford to go on to the latest block, which shows that no newer message is hidden either.
  const isToLatest = start === undefined && (status.value?.rules ?? 1) >= protocolOfSpans
  const to = Math.max(newest?.height ?? 0, isToLatest ? finalHeight.value : 0)
  const next = page?.next ?? null
  const actions = (
    <>
      <SenderChoice {...route} />
      <LinkButton to={newest !== undefined && { view: 'completeness', namespace, to }}>
        Verify completeness
      </LinkButton>
    </>
  )
  const pager = (
    <>
      <LinkButton to={start !== undefined && first}>← Newest</LinkButton>
      <LinkButton to={next !== null && { ...first, start: next }}>Older →</LinkButton>
    </>
  )
  const extent =
    summary &&
    ` with ${countOf(summary.messageCount, 'message')} in ${rangeOf(summary.firstHeight, summary.lastHeight)}`
  return (
    <Page
      title={visibleName(namespace)}
      lead={`Namespace${extent ?? ''}, as reported by this node.`}
      actions={actions}
      pager={pager}
    >
      <Card>
        <div {...holder}>
          {page === undefined || newest === undefined ? (
            <Placeholder
              loaded={loaded}
              empty={filter ? 'No matching messages on this page.' : 'No messages in this namespace.'}
            />
          ) : (
            <NamespaceTable messages={page.messages} />
          )}
          {filter && page && page.readCount > page.messages.length && (
            <p class="note">
              Skipped {countOf(page.readCount - page.messages.length, 'message')} without a valid signature of{' '}
              {filter.name === undefined ? 'a listed sender' : visibleName(filter.name)}.
              {senders.value === undefined && (
                <>
                  {' '}
                  No <Link to={{ view: 'senders' }}>list of senders</Link> is loaded.
                </>
              )}
            </p>
          )}
        </div>
      </Card>
    </Page>
  )
}

/** The filter by sender, or a link to load the list that it needs. */
function SenderChoice({ namespace, sender }: NamespaceRoute) {
  const names = [...(senders.value?.values() ?? [])].flat().map(({ name }) => name)
  if (names.length === 0 && sender === undefined)
    return <LinkButton to={{ view: 'senders' }}>Load senders</LinkButton>
  const choose = (name: string): void => {
    location.hash = hrefOf({ view: 'namespace', namespace, ...(name !== '' && { sender: name }) })
  }
  return (
    <select
      aria-label="Filter by sender"
      value={sender ?? ''}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="">All messages</option>
      {[...new Set(['*', ...names, sender ?? '*'])].map((name) => (
        <option key={name} value={name}>
          {name === '*' ? 'From listed senders' : `From ${visibleName(name)}`}
        </option>
      ))}
    </select>
  )
}

export function CompletenessView({
  namespace,
  from,
  to = 1,
}: {
  namespace: string
  from?: number
  to?: number
}) {
  const loaded = useAsync(
    () => loadNamespaceProof(namespace, { from, to: Math.max(1, to) }),
    [namespace, from, to],
    { isSettled: (found) => found !== undefined },
  )
  const { proof, kind, verdict } = loaded.value ?? {}
  const heights = verdict?.ok ? verdict.headers.map(({ header }) => header.height) : []
  const [first = 0, last = 0] = [heights[0], heights.at(-1)]
  const actions = (
    <>
      <LinkButton to={{ view: 'namespace', namespace }}>All messages</LinkButton>
      {verdict?.ok && (
        <Download name={kind === 'spans' ? 'span-proof.json' : 'namespace-proof.json'} value={proof}>
          Download proof
        </Download>
      )}
      <LinkButton to={last > 0 && hasBlock(last + 1) && { view: 'completeness', namespace, from: last + 1 }}>
        ← Newer
      </LinkButton>
      <LinkButton to={first > 1 && hasBlock(first - 1) && { view: 'completeness', namespace, to: first - 1 }}>
        Older →
      </LinkButton>
    </>
  )
  return (
    <Page title={visibleName(namespace)} lead="Namespace completeness proof" actions={actions}>
      {verdict === undefined ? (
        <Placeholder loaded={loaded} empty="These blocks are not final yet." />
      ) : verdict.ok ? (
        <Proven key={first} blocks={verdict.blocks} range={rangeOf(first, last)} />
      ) : (
        <Verdict ok={false}>Invalid proof: {describeRejection(verdict)}.</Verdict>
      )}
    </Page>
  )
}

function Proven({ blocks, range }: Pick<ProvenSpans, 'blocks'> & { range: string }) {
  const rows = blocks.flatMap(({ height, time, messages }) =>
    messages.map(({ id, index, message }) => ({ height, time, id, index, ...message })),
  )
  if (rows.length === 0)
    return <p class="card empty">No messages in {range}. Their absence was verified in your browser.</p>
  return (
    <>
      <Verdict ok>
        Verified in your browser: this namespace has exactly {countOf(rows.length, 'message')} in {range}.
      </Verdict>
      <Card>
        <NamespaceTable messages={rows.toReversed()} />
      </Card>
    </>
  )
}

function rangeOf(from: number, to: number): string {
  return from === to
    ? `block ${to.toLocaleString()}`
    : `blocks ${from.toLocaleString()} to ${to.toLocaleString()}`
}
