// One namespace: its whole log from the node's index, or a range of blocks with a proof that no message is missing.
import { useMemo } from 'preact/hooks'
import type { ProvenSpans } from '../../proofs/index.ts'
import {
  Card,
  countOf,
  Download,
  Link,
  LinkButton,
  Page,
  Placeholder,
  Time,
  Verdict,
} from '../components/common.tsx'
import { CopyAs } from '../components/copy-as.tsx'
import { useAsync, useFrozenWhileInUse } from '../components/hooks.ts'
import { NamespaceTable } from '../components/message-table.tsx'
import { ownNode } from '../data/api.ts'
import { finalHeight, hasBlock } from '../data/feed.ts'
import { loadNamespaceProof, type VerifiedNamespace, watchNamespace } from '../data/namespaces.ts'
import { senders } from '../data/senders.ts'
import { completenessCommands } from '../logic/commands.ts'
import { looksLikePattern, visibleName } from '../logic/names.ts'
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
  const load = useMemo(
    () => watchNamespace(namespace, { start, filter }),
    [start, sender, filter && senders.value],
  )
  const loaded = useAsync(load, [load])
  const { value: { summary, page } = {}, holder } = useFrozenWhileInUse(loaded.value)
  const newest = page?.messages[0]
  // The list is what the proof checks, so the list must not decide where the proof ends.
  const to =
    start === undefined ? Math.max(newest?.height ?? 0, finalHeight.value) : Number.parseInt(start, 10)
  const next = page?.next ?? null
  const actions = (
    <>
      <SenderChoice {...route} />
      <LinkButton to={to > 0 && { view: 'completeness', namespace, to }}>Verify completeness</LinkButton>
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
      <PatternNotice namespace={namespace} />
      <Card>
        <div {...holder}>
          {page === undefined || newest === undefined ? (
            <Placeholder
              loaded={loaded}
              empty={
                filter
                  ? 'No matching messages on this page.'
                  : looksLikePattern(namespace)
                    ? 'No namespace has exactly this name.'
                    : 'No messages in this namespace.'
              }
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

export function CompletenessView({ namespace, from, to }: Route & { readonly view: 'completeness' }) {
  const range = { from: from === 0 ? 1 : from, to: to ?? Number.POSITIVE_INFINITY }
  const isEmpty = range.to < (range.from ?? 1)
  const loaded = useAsync(async () => (isEmpty ? undefined : loadNamespaceProof(namespace, range)), [], {
    isSettled: (found) => isEmpty || found !== undefined,
  })
  const { proof, kind, verdict } = loaded.value ?? {}
  const headers = verdict?.ok ? verdict.headers.map(({ header }) => header) : []
  const [first = 0, last = 0] = [headers[0]?.height, headers.at(-1)?.height]
  const isWithheld = isEmptyPattern(namespace, verdict)
  const isCutShort = to !== undefined && last < to
  const newer = { view: 'completeness', namespace, from: last + 1, ...(isCutShort && { to }) } as const
  const actions = (
    <>
      <LinkButton to={{ view: 'namespace', namespace }}>All messages</LinkButton>
      {verdict?.ok && !isWithheld && (
        <Download name={kind === 'spans' ? 'span-proof.json' : 'namespace-proof.json'} value={proof}>
          Download proof
        </Download>
      )}
      <LinkButton to={last > 0 && hasBlock(last + 1) && newer}>← Newer</LinkButton>
      <LinkButton to={first > 1 && hasBlock(first - 1) && { view: 'completeness', namespace, to: first - 1 }}>
        Older →
      </LinkButton>
    </>
  )
  return (
    <Page title={visibleName(namespace)} lead="Namespace completeness proof" actions={actions}>
      <PatternNotice namespace={namespace} />
      {isWithheld ? null : verdict === undefined ? (
        <Placeholder
          loaded={loaded}
          empty={isEmpty ? 'This range has no blocks.' : 'These blocks are not final yet.'}
        />
      ) : verdict.ok ? (
        <>
          {isCutShort && <CutShort to={to} newer={newer} />}
          <Proven key={first} blocks={verdict.blocks} range={rangeOf(first, last)} />
          <Coverage headers={headers} />
          <CopyAs
            commands={kind && completenessCommands({ kind, namespace, from: first, to: last }, ownNode)}
          />
        </>
      ) : (
        <Verdict ok={false}>Invalid proof: {describeRejection(verdict)}.</Verdict>
      )}
    </Page>
  )
}

function CutShort({ to, newer }: { to: number; newer: Route & { readonly from: number } }) {
  return (
    <Verdict ok={false}>
      This proof ends before block {to.toLocaleString()}.{' '}
      {hasBlock(newer.from) ? (
        <Link to={newer}>Verify the next blocks</Link>
      ) : (
        'Later blocks are not final yet.'
      )}
    </Verdict>
  )
}

function Coverage({ headers }: { headers: readonly { readonly height: number; readonly time: number }[] }) {
  const [first, last] = [headers[0], headers.at(-1)]
  if (first === undefined || last === undefined) return null
  return (
    <p class="note">
      The proof covers <Time at={first.time} /> to <Time at={last.time} />.
      {first.height > 1 && ' It does not cover older blocks.'}
      {last.height < finalHeight.value &&
        ` The chain continues to block ${finalHeight.value.toLocaleString()}.`}
    </p>
  )
}

/** Such a proof is valid for the literal name, but would read as a claim about every namespace that matches. */
function isEmptyPattern(namespace: string, verdict: VerifiedNamespace['verdict'] | undefined): boolean {
  return (
    looksLikePattern(namespace) &&
    verdict?.ok === true &&
    verdict.blocks.every(({ messages }) => messages.length === 0)
  )
}

/** Both views take a name literally, so their result says nothing about the namespaces that a pattern would match. */
function PatternNotice({ namespace }: { namespace: string }) {
  if (!looksLikePattern(namespace)) return null
  const [prefix = ''] = namespace.split(/[*,]/)
  return (
    <Verdict ok={false}>
      This looks like a pattern or a list, but this view covers only a namespace with exactly this name.{' '}
      <Link to={{ view: 'namespaces', prefix }}>Choose a namespace</Link>
    </Verdict>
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
