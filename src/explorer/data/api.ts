// HTTP requests to the node that serves the explorer, and to nodes that the user compares it with.
import { Client } from '../../client/index.ts'
import { Shortfall } from '../../client/reading/latest.ts'
import { syncClock } from './clock.ts'

/** No trailing slash. A proxy may serve the node under a path prefix. */
export const ownNode = new URL('.', location.href.replace(/[?#].*$/, '')).href.replace(/\/$/, '')
/** Final blocks are cached as immutable, but a different network may have reused this address. */
const fresh = { cache: 'no-cache' } as const
export const client = new Client({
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

const timeoutMs = 15_000
/** Genesis hash of the chain on screen. */
let shownGenesis: string | null = null

/** Undefined on `not-found`. @throws NodeError */
export async function getJson<T>(path: string, node = ownNode): Promise<T | undefined> {
  const text = await getText(path, node)
  const value = text === undefined ? undefined : parsed(text)
  if (text === undefined || value !== undefined) return value as T | undefined
  throw new NodeError(`${node} did not respond like a DISEQ node.`)
}

/** Returns the raw body, so that the worker can parse large responses. */
export async function getText(path: string, node = ownNode): Promise<string | undefined> {
  let response: Response
  let text: string
  try {
    response = await fetch(`${node}${path}`, { signal: AbortSignal.timeout(timeoutMs), ...fresh })
    text = await response.text()
  } catch {
    const other = node === ownNode ? '' : `, or its corsOrigins option does not allow ${location.origin}`
    throw new NodeError(`${node} is unreachable${other}.`)
  }
  if (node === ownNode) {
    syncClock(response.headers.get('date'))
    reloadIfChainChanged(response.headers.get('diseq-genesis-hash'))
  }
  if (response.ok) return text
  const { detail, code } = (parsed(text) ?? {}) as { detail?: unknown; code?: unknown }
  if (response.status === 404 && code === 'not-found') return undefined
  throw new NodeError(`${node} responded: ${typeof detail === 'string' ? detail : response.status}`)
}

/** Undefined for invalid JSON. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Reloads the page if the node now serves a different chain, which invalidates all state. */
function reloadIfChainChanged(genesisHash: string | null): void {
  shownGenesis ??= genesisHash
  if (genesisHash !== null && genesisHash !== shownGenesis) location.reload()
}
