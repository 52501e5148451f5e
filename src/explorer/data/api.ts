// HTTP requests to the node that serves the explorer, and to nodes that the user compares it with.
import { Shortfall } from '../../client/reading/latest.ts'
import { ReadClient } from '../../client/reading/read-client.ts'
import { escapeInvisible } from '../../util/visible-text.ts'
import { syncClock } from './clock.ts'
import { reloadIfChanged } from './reload.ts'

/** No trailing slash. A proxy may serve the node under a path prefix. */
export const ownNode = new URL('.', location.href.replace(/[?#].*$/, '')).href.replace(/\/$/, '')
/** Nodes of 0.9.0 let caches keep final blocks for a year, but a different network may have reused this address. */
const fresh = { cache: 'no-cache' } as const
export const client = new ReadClient({
  nodes: [ownNode],
  fetch: (input, init) => fetch(input, { ...init, ...fresh }),
  catchUpTimeoutMs: 0,
})

/** For a view that is of use without the answer. Every page says so while the node is not ready. */
export function ignoreLag(error: unknown): undefined {
  if (error instanceof Shortfall) return undefined
  throw error
}

/** A failed request; the message is a sentence for the user. */
export class NodeError extends Error {
  override readonly name = 'NodeError'
}

/** A request without the node's own response. It may have taken effect. */
export class NoReply extends NodeError {}

type Reviver = (key: string, value: unknown) => unknown

export const timeoutMs = 15_000

/** Undefined on `not-found`. @throws NodeError */
export async function getJson<T>(path: string, node = ownNode, reviver?: Reviver): Promise<T | undefined> {
  const text = await getText(path, node)
  const value = text === undefined ? undefined : parsed(text, reviver)
  if (text === undefined || value !== undefined) return value as T | undefined
  throw new NodeError(`${node} did not respond like a DISEQ node.`)
}

/** Like `getJson`, for a response that is only displayed. Its strings may quote names and versions that other nodes have
 *  chosen, so their invisible characters are escaped. */
export function getReport<T>(path: string, node = ownNode): Promise<T | undefined> {
  return getJson<T>(path, node, (_, value) => (typeof value === 'string' ? escapeInvisible(value) : value))
}

/** Submits one message, which the node keeps until it is final. @returns its id.
 *  @throws NoReply if the node may have accepted it; NodeError if it has refused. */
export async function postMessage(message: object): Promise<string> {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(message),
  }
  const id = Object(parsed((await getText('/v1/messages', ownNode, post)) ?? '')).ids?.[0]
  if (typeof id === 'string') return id
  throw new NoReply(`${ownNode} did not respond like a DISEQ node.`)
}

/** Returns the raw body, so that the worker can parse large responses. */
export async function getText(
  path: string,
  node = ownNode,
  init: RequestInit = {},
): Promise<string | undefined> {
  let response: Response
  let text: string
  try {
    response = await fetch(`${node}${path}`, { ...init, signal: AbortSignal.timeout(timeoutMs), ...fresh })
    text = await response.text()
  } catch {
    if (node === ownNode) throw new NoReply('The node is unreachable.')
    throw new NoReply(`${node} is unreachable, or its corsOrigins option does not allow ${location.origin}.`)
  }
  if (node === ownNode) {
    syncClock(response.headers.get('date'))
    const genesisHash = response.headers.get('diseq-genesis-hash')
    if (genesisHash !== null) await reloadIfChanged('genesis hash', genesisHash)
  }
  if (response.ok) return text
  const { detail, code } = (parsed(text) ?? {}) as { detail?: unknown; code?: unknown }
  if (response.status === 404 && code === 'not-found') return undefined
  const sentence = `${node} responded: ${typeof detail === 'string' ? escapeInvisible(detail) : `status ${response.status}.`}`
  // A proxy's error has no code, and the node may have failed halfway.
  const isUncertain = response.status >= 500 && (code === undefined || code === 'internal')
  throw isUncertain ? new NoReply(sentence) : new NodeError(sentence)
}

/** Undefined for invalid JSON. */
function parsed(text: string, reviver?: Reviver): unknown {
  try {
    return JSON.parse(text, reviver)
  } catch {
    return undefined
  }
}
