// A stream's resumable position. It names a block, because a rollback gives its height to another block.
import { sha256Hex } from '#crypto'
import { fromBase64, isHexOf } from '../../core/codec/index.ts'
import { ClientError, isPruned, rethrowNamingRoutes } from '../transport/errors.ts'
import { bodyOf } from '../transport/exchange.ts'
import type { OneNode } from '../transport/options.ts'
import { requestJson } from '../transport/requests.ts'
import { headersPath } from '../json/paths.ts'

export interface NamedBlock {
  readonly height: number
  readonly id: string
}

export interface StreamCursor {
  readonly genesisHash: string | undefined
  /** All blocks up to this one have been yielded or skipped. */
  readonly height: number
  /** That block, or the last one before it whose id a node has supplied. */
  readonly block: NamedBlock | undefined
  readonly since: number | undefined
}

const type = 'diseq/1/stream-cursor'

export function formatStreamCursor(cursor: StreamCursor): string {
  return JSON.stringify({ type, ...cursor })
}

/** @throws RangeError */
export function parseStreamCursor(text: string): StreamCursor {
  try {
    const { type: own, genesisHash, height, block, since } = JSON.parse(text)
    const numbers = [height, block?.height ?? 0, Math.floor(since ?? 0)]
    const hashes = [genesisHash, block?.id].filter((hash) => hash !== undefined)
    if (own === type && numbers.every(Number.isSafeInteger) && hashes.every((hash) => isHexOf(hash, 32)))
      return { genesisHash, height, block, since }
  } catch {
    // The text is not a JSON object.
  }
  throw new RangeError('cursor: expected the cursor that onProgress reported, unchanged')
}

/** The id of a node's block, which is the hash of its header. Every account may read headers. @throws ClientError */
export async function blockIdAt(
  context: OneNode,
  from: number,
): Promise<{ id: string } | 'absent' | 'pruned'> {
  const { node } = context
  try {
    const reply = await requestJson(context, {
      path: headersPath({ from, limit: 1 }),
      isElsewhereAsked: true,
    })
    if (reply.status === 404) return 'absent'
    return { id: sha256Hex(fromBase64(bodyOf<{ headers: [string] }>(reply, 'headers').headers[0])) }
  } catch (error) {
    if (!(error instanceof ClientError))
      throw new ClientError('bad-reply', `${node} sent a malformed header`, { node, cause: error })
    if (isPruned(error)) return 'pruned'
    explainProxyRefusal(error)
  }
}

export function explainProxyRefusal(error: unknown): never {
  rethrowNamingRoutes(error, 'a stream reach /v1/status and /v1/headers')
}
