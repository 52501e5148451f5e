// The options of `Client.stream`. They take the same forms as those of `Client.read`, and anything else is an error,
// because a comparison with a value that is not a number would drop every block.
import { boundOf, parseDateOrTime } from '../../core/codec/index.ts'
import type { ClientError } from '../transport/errors.ts'
import { nameOf } from '../transport/names.ts'
import { type OptionNames, requireKnownOptions } from '../transport/option-names.ts'
import { type NamedBlock, parseStreamCursor } from './stream-cursor.ts'

export interface FollowOptions {
  /** The first height, or a position such as `'12/3'`, the `next` of a page. Defaults to the next block to become
   *  final. */
  readonly from?: number | string
  /** Resumes from a report of `onProgress`. It overrides `from` and `since`. */
  readonly cursor?: string | null | undefined
  /** Only blocks at or after this time: RFC 3339 text, a date (00:00 UTC), or milliseconds since the Unix epoch. */
  readonly since?: Date | number | string
  /** The stream ends after this height. */
  readonly to?: number | string
  /** One or more namespaces to filter by. Write a `*` or a comma in a name as `[*]` or `[,]`. */
  readonly namespace?: string | readonly string[]
  /** The chain that `from` refers to: the `genesisHash` of a block or of the status. */
  readonly genesisHash?: string
  /** Ends the stream. Before block `to`, it throws a ClientError `aborted`. */
  readonly signal?: AbortSignal
  /** Called with the reason whenever a node is skipped, instead of the client's `onFailure`. */
  readonly onFailure?: (error: ClientError) => void
  /** Called when all blocks up to a height have been processed or skipped: after each block, and every 15 s in a quiet
   *  namespace. Store its `cursor`, which names the chain, the block and `since`. `id` is that of the block `height`. */
  readonly onProgress?: (progress: {
    readonly height: number
    readonly id: string | undefined
    readonly genesisHash: string | undefined
    readonly cursor: string
  }) => unknown
}

export interface StreamRange {
  readonly start: { readonly height: number; readonly index: number } | undefined
  readonly since: number | undefined
  readonly to: number
  readonly genesisHash: string | undefined
  /** A block before `start` that the chain must have. */
  readonly known: NamedBlock | undefined
  /** Undefined for all messages. */
  readonly names: readonly string[] | undefined
}

const optionNames: OptionNames<FollowOptions> = {
  from: true,
  cursor: true,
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
  requireKnownOptions('stream', options, optionNames)
  const [, height, index = 0] = /^(\d{1,20})(?:\/(\d{1,10}))?$/.exec(String(from).trim()) ?? []
  if (from !== undefined && height === undefined)
    throw new RangeError(`from: expected a height, or a position such as '12/3', got ${String(from)}`)
  if (!/^(\d{1,20}|Infinity)$/.test(String(to).trim()))
    throw new RangeError(`to: expected a height, got ${String(to)}`)
  if (namespace instanceof Set) throw new RangeError('namespace: expected a name or an array, got a Set')
  const names = namespace === undefined ? undefined : [namespace].flat().map(nameOf)
  if (names?.length === 0)
    throw new RangeError('namespace: expected at least one name; omit it to read everything')
  const filter = { to: Number(to), names }
  if (options.cursor === undefined || options.cursor === null) {
    const start = from === undefined ? undefined : { height: Number(height), index: Number(index) }
    return { ...filter, start, since: timeOf(since), genesisHash: options.genesisHash, known: undefined }
  }
  const cursor = parseStreamCursor(options.cursor)
  const { genesisHash = options.genesisHash, block: known } = cursor
  if (genesisHash !== (options.genesisHash ?? genesisHash))
    throw new RangeError('cursor: it belongs to another chain than genesisHash')
  return {
    ...filter,
    start: { height: cursor.height + 1, index: 0 },
    since: cursor.since,
    genesisHash,
    known,
  }
}

/** An option such as `since`, in milliseconds since the Unix epoch. @throws RangeError */
export function timeOf(value: FollowOptions['since'], option = 'since'): number | undefined {
  if (value === undefined) return undefined
  const ms = typeof value === 'string' ? Number.NaN : Number(value)
  // The parser names the usual mistakes: a duration, seconds, microseconds and the digits of a date. A Date can only
  // have been made from seconds.
  const isPlain = value instanceof Date ? ms < 1e9 || ms >= 1e10 : ms <= 0 || (ms >= 1e12 && ms < 1e13)
  if (isPlain && Number.isFinite(ms) && ms < 1e15) return boundOf(ms)
  const time = parseDateOrTime(String(Number.isFinite(ms) ? Math.floor(ms) : value))
  if (time.ok) return time.value
  throw new RangeError(`${option}: ${time.reason}`)
}
