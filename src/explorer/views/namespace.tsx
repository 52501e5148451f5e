// One namespace: its whole log from the node's index, or a range of blocks with a proof that no message is missing.
import type { ProvenNamespace } from '../../proofs/index.ts'
import { Card, countOf, Download, LinkButton, Page, Placeholder, Verdict } from '../components/common.tsx'
import { useAsync, useFrozenWhileInUse } from '../components/hooks.ts'
import { MessageTable } from '../components/message-table.tsx'
import { hasBlock } from '../data/feed.ts'
import { findNamespace, loadNamespaceProof, readNamespace } from '../data/namespaces.ts'
import { visibleName } from '../logic/names.ts'
import { describeRejection } from '../logic/rejection.ts'

export function NamespaceView({ namespace, start }: { namespace: string; start?: string }) {
  const loaded = useAsync(
    () => Promise.all([findNamespace(namespace), readNamespace(namespace, start)]),
    [],
    {
      pollMs: () => (start === undefined ? 5_000 : undefined),
    },
  )
  const { value: [summary, page] = [], holder } = useFrozenWhileInUse(loaded.value)
  const newest = page?.messages[0]
  const next = page?.next ?? null
  const actions = (
    <LinkButton to={newest !== undefined && { view: 'completeness', namespace, to: newest.height }}>
      Verify completeness
    </LinkButton>
  )
  const pager = (
    <>
      <LinkButton to={start !== undefined && { view: 'namespace', namespace }}>← Newest</LinkButton>
      <LinkButton to={next !== null && { view: 'namespace', namespace, start: next }}>Older →</LinkButton>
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
            <Placeholder loaded={loaded} empty="No messages in this namespace." />
          ) : (
            <MessageTable messages={page.messages} omit="Namespace" />
          )}
        </div>
      </Card>
    </Page>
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
  )
  const { proof, verdict } = loaded.value ?? {}
  const heights = verdict?.ok ? verdict.blocks.map(({ header }) => header.height) : []
  const [first = 0, last = 0] = [heights[0], heights.at(-1)]
  const actions = (
    <>
      <LinkButton to={{ view: 'namespace', namespace }}>All messages</LinkButton>
      {verdict?.ok && (
        <Download name="namespace-proof.json" value={proof}>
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

function Proven({ blocks, range }: Pick<ProvenNamespace, 'blocks'> & { range: string }) {
  const rows = blocks.flatMap(({ header: { height, time }, messages }) =>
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
        <MessageTable messages={rows.toReversed()} omit="Namespace" />
      </Card>
    </>
  )
}

function rangeOf(from: number, to: number): string {
  return from === to
    ? `block ${to.toLocaleString()}`
    : `blocks ${from.toLocaleString()} to ${to.toLocaleString()}`
}
