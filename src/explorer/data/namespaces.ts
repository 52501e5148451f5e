// Reads namespaces: from the node's index, which is unverified, or with a completeness proof for a range of blocks.
import { fromBase64 } from '../../client/index.ts'
import type { ProvenNamespace, Verdict } from '../../proofs/index.ts'
import { client, getJson } from './api.ts'
import { verify } from './verifier.ts'
import { loadSummaries } from './blocks.ts'
import type { NamespaceList, NamespacePage, NamespaceSummary } from './replies.ts'

const blocksMax = 100
/** Bounds the messages (of all namespaces) in one range, unless it is a single block: a busy chain produces megabytes
 *  per second. */
const messagesMax = 2_000

/** A page of namespaces, sorted by name. */
export async function listNamespaces(query: {
  prefix?: string
  after?: string
  limit: string
}): Promise<NamespaceList> {
  return (
    (await getJson<NamespaceList>(`/v1/namespaces?${new URLSearchParams(query)}`)) ?? {
      namespaces: [],
      next: null,
    }
  )
}

export async function findNamespace(name: string): Promise<NamespaceSummary | undefined> {
  const { namespaces } = await listNamespaces({ prefix: name, limit: '1' })
  return namespaces.find(({ namespace }) => namespace === name)
}

/** A page of messages, newest first. @param from the `next` of the previous page. */
export async function readNamespace(namespace: string, from: string | undefined) {
  const query = new URLSearchParams({
    namespace,
    order: 'desc',
    limit: '50',
    ...(from === undefined ? {} : { from }),
  })
  const page = await getJson<NamespacePage>(`/v1/namespace-messages?${query}`)
  return (
    page && { ...page, messages: page.messages.map((each) => ({ ...each, data: fromBase64(each.data) })) }
  )
}

export interface VerifiedNamespace {
  readonly proof: unknown
  readonly verdict: Verdict<ProvenNamespace>
}

/** Loads the blocks starting at `from`, or else ending at `to`. Undefined if there are none yet. */
export async function loadNamespaceProof(
  namespace: string,
  range: { readonly from?: number | undefined; readonly to: number },
): Promise<VerifiedNamespace | undefined> {
  let limit = await blocksToRequest(range)
  for (;;) {
    const from = range.from ?? range.to - limit + 1
    const proof = await client.namespaceProof(namespace, { from, limit })
    if (proof === undefined) return undefined
    const verdict = (await verify({
      kind: 'proof',
      proof,
      subject: { kind: 'namespace', namespace },
    })) as Verdict<ProvenNamespace>
    const count = verdict.ok ? verdict.blocks.length : limit
    // The node truncates a large proof at the end, but the user asked for the last blocks: retry with a shorter range.
    if (range.from !== undefined || count >= limit) return { proof, verdict }
    limit = count
  }
}

/** Number of blocks to request. */
async function blocksToRequest({
  from,
  to,
}: {
  readonly from?: number | undefined
  readonly to: number
}): Promise<number> {
  const first = from ?? Math.max(1, to - blocksMax + 1)
  const limit = from === undefined ? to - first + 1 : blocksMax
  const heights = await loadSummaries(first, limit)
  let blocks = 0
  let messages = 0
  for (const { messageCount } of from === undefined ? heights.toReversed() : heights) {
    messages += messageCount
    if (messages > messagesMax) break
    blocks += 1
  }
  return Math.max(1, blocks)
}
