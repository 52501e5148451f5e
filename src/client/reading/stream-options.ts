// The options of `Client.stream`. They take the same forms as those of `Client.read`, and anything else is an error,
// because a comparison with a value that is not a number would drop every block.
import { parseDateOrTime } from '../../codec/index.ts'
import type { ClientError } from '../core/errors.ts'
import { type OptionNames, warnOfUnknown } from '../core/option-names.ts'

export interface FollowOptions {
  /** The first height, or a position such as `'12/3'`, the `next` of a page. Defaults to the next block to become
   *  final. */
  readonly from?: number | string
  /** Only blocks at or after this time: RFC 3339 text, a date (00:00 UTC), or milliseconds since the Unix epoch. */
  readonly since?: Date | number | string
  /** The stream ends after this height. */
  readonly to?: number | string
  /** One or more namespaces to filter by. An empty list does not filter. */
  readonly namespace?: string | readonly string[]
  /** The chain that `from` refers to: the `genesisHash` of a block or of the status. */
  readonly genesisHash?: string
  /** Ends the stream without an error. */
  readonly signal?: AbortSignal
  /** Called with the reason whenever a node is skipped, instead of the client's `onFailure`. */
  readonly onFailure?: (error: ClientError) => void
  /** Called when all blocks up to a height have been processed or skipped: after each block, and every 15 s in a quiet
   *  namespace. Resume from `height + 1`, because the last block with messages may be pruned by then. Pass the same
   *  `since` again, because that height may be before it. */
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

const optionNames: OptionNames<FollowOptions> = {
  from: true,
  since: true,
  to: true,
  namespace: true,
  genesisHash: true,
  signal: true,
  onFailure: true,
  onProgress: true,
}

/** @throws RangeError naming the option. */
export function rangeOf(options: FollowOptions): StreamRange {
  const { from, since, to = Infinity, namespace } = options
  warnOfUnknown('stream', options, optionNames)
  const [, height, index = 0] = /^(\d{1,20})(?:\/(\d{1,10}))?$/.exec(String(from).trim()) ?? []
  if (from !== undefined && height === undefined)
    throw new RangeError(`from: expected a height, or a position such as '12/3', got ${String(from)}`)
  if (!/^(\d{1,20}|Infinity)$/.test(String(to).trim()))
    throw new RangeError(`to: expected a height, got ${String(to)}`)
  if (namespace instanceof Set) throw new RangeError('namespace: expected a name or an array, got a Set')
  const start = from === undefined ? undefined : { height: Number(height), index: Number(index) }
  return { start, since: timeOf(since), to: Number(to) }
}

/** The option `since`, in milliseconds since the Unix epoch. @throws RangeError */
export function timeOf(since: FollowOptions['since']): number | undefined {
  const given = since instanceof Date ? since.getTime() : since
  if (given === undefined) return undefined
  const isNumber = typeof given === 'number' && Number.isFinite(given)
  // As milliseconds, the seconds of 2001 to 2286 would be early in 1970. The parser names that mistake, and refuses microseconds.
  if (isNumber && (given < 1e9 || given >= 1e10) && given < 1e15) return given
  const time = parseDateOrTime(String(isNumber ? Math.floor(given) : given))
  if (time.ok) return time.value
  throw new RangeError(`since: ${time.reason}`)
}
