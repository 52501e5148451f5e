// All messages of a namespace in a range of blocks, with the proof that none is missing.
import type { ProvenNamespace } from '../../proofs/index.ts'
import { shortName, visibleName } from '../logic/names.ts'
import { wordsOf } from '../logic/refused.ts'
import { hasBlock, live, noteNamespaces } from '../node/feed.ts'
import { loadNamespace } from '../node/namespaces.ts'
import { Download, Link, useLoaded, Verdict, Waiting } from '../parts/common.tsx'
import { MessageTable } from '../parts/message-table.tsx'

interface Range {
  readonly namespace: string
  readonly from?: number
  readonly to?: number
}

export function NamespaceView({ namespace, from, to }: Range) {
  const last = to ?? live.value?.finalHeight
  const loaded = useLoaded(() => load({ namespace, from, last }), [namespace, from, to, last === undefined])
  const { value } = loaded
  return (
    <article>
      <h1 class="name">Namespace {shortName(namespace)}</h1>
      {shortName(namespace) !== visibleName(namespace) && <p class="name quiet">{visibleName(namespace)}</p>}
      {value === undefined ? (
        <Waiting loaded={loaded} nothing="There is no final block yet." />
      ) : !value.verdict.ok ? (
        <Verdict ok={false}>The proof does not hold: {wordsOf(value.verdict)}.</Verdict>
      ) : (
        <Proven namespace={namespace} proof={value.proof} proven={value.verdict} />
      )}
    </article>
  )
}

function Proven({
  namespace,
  proof,
  proven,
}: {
  namespace: string
  proof: unknown
  proven: ProvenNamespace
}) {
  const { blocks } = proven
  const [from, to] = [blocks[0]?.header.height ?? 0, blocks.at(-1)?.header.height ?? 0]
  const filled = blocks.filter(({ messages }) => messages.length > 0)
  const count = filled.reduce((sum, { messages }) => sum + messages.length, 0)
  const rows = filled
    .toReversed()
    .flatMap(({ header: { height }, messages }) =>
      messages.map(({ id, index, message }) => ({ height, id, index, ...message })),
    )
  const empty = blocks.length - filled.length
  return (
    <>
      <Verdict ok>
        Nothing is missing: {from === to ? `in block ${to}` : `in blocks ${from} to ${to}`} this namespace has{' '}
        {count === 0
          ? 'no message'
          : count === 1
            ? 'this one message'
            : `these ${count.toLocaleString()} messages`}
        {empty === 0 || count === 0
          ? ''
          : `; ${empty} of these blocks ${empty === 1 ? 'is' : 'are'} proven to have none`}
        . Checked in this page.
      </Verdict>
      <nav class="neighbours" aria-label="Other blocks">
        {from > 1 && hasBlock(from - 1) && (
          <Link to={{ view: 'namespace', namespace, to: from - 1 }}>← Earlier blocks</Link>
        )}
        {hasBlock(to + 1) && <Link to={{ view: 'namespace', namespace, from: to + 1 }}>Later blocks →</Link>}
        <Download name="namespace-proof.json" value={proof}>
          Save the proof
        </Download>
      </nav>
      {rows.length > 0 && <MessageTable key={`${from} ${to}`} messages={rows} />}
    </>
  )
}

async function load({
  namespace,
  from,
  last,
}: {
  namespace: string
  from: number | undefined
  last: number | undefined
}) {
  if (last === undefined || last < 1) return undefined
  const found = await loadNamespace(namespace, { from, to: last })
  if (found?.verdict.ok) noteNamespaces([namespace])
  return found
}
