// The options of `Client.stream`. They take the same forms as those of `Client.read`, and anything else is an error,
// because a comparison with a value that is not a number would drop every block.
import { parseTime } from '../../codec/index.ts'
import type { ClientError } from '../core/errors.ts'

export interface FollowOptions {
  /** The first height, or a position such as `'12/3'`, the `next` of a page. Defaults to the next block to become
   *  final. */
  readonly from?: number | string
  /** Only blocks at or after this time: RFC 3339 text, or milliseconds since the Unix epoch. */
  readonly since?: Date | number | string
  /** The stream ends after this height. */
  readonly to?: number | string
  /** One or more namespaces to filter by. */
  readonly namespace?: string | readonly string[]
  /** The chain that `from` refers to: the `genesisHash` of a block or of the status. */
  readonly genesisHash?: string
  /** Ends the stream without an error. */
  readonly signal?: AbortSignal
  /** Called with the reason whenever a node is skipped, instead of the client's `onFailure`. */
  readonly onFailure?: (error: ClientError) => void
  /** Called when all blocks up to a height have been processed or skipped: after each block, and every 15 s in a quiet
   *  namespace. Resume from `height + 1`, because the last block with messages may be pruned by then. */
  readonly onProgress?: (progress: {
    readonly height: number
    readonly genesisHash: string | undefined
  }) => unknown
}

export interface StreamRange {
  readonly start: { readonly height: number; readonly index: number } | undefined
  readonly since: number | undefined
  readonly to: number
}

/** @throws RangeError naming the option. */
export function rangeOf({ from, since, to = Infinity }: FollowOptions): StreamRange {
  const [, height, index = 0] = /^(\d{1,20})(?:\/(\d{1,10}))?$/.exec(String(from).trim()) ?? []
  if (from !== undefined && height === undefined)
    throw new RangeError(`from: expected a height, or a position such as '12/3', got ${String(from)}`)
  if (!/^(\d{1,20}|Infinity)$/.test(String(to).trim()))
    throw new RangeError(`to: expected a height, got ${String(to)}`)
  const given = since instanceof Date ? since.getTime() : since
  const time = given === undefined || Number.isFinite(given) ? undefined : parseTime(String(given))
  if (time?.ok === false) throw new RangeError(`since: ${time.reason}`)
  const start = from === undefined ? undefined : { height: Number(height), index: Number(index) }
  return { start, since: time?.value ?? (given as number | undefined), to: Number(to) }
}
