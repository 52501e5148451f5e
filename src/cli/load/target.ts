// The interface of a system under test: DISEQ or a system that it is compared with. Each has its own way to submit
// messages and read final ones.

/** How messages are encoded in a request. */
export type Form = 'single' | 'array' | 'ndjson'

export type SubmitResult =
  /** All messages were accepted. */
  | { readonly kind: 'accepted' }
  /** No message was accepted. Retry after this delay. */
  | { readonly kind: 'refused'; readonly retryAfterMs: number }
  /** Some messages were refused; `refused` holds their indexes in the request. */
  | { readonly kind: 'partly'; readonly refused: ReadonlySet<number>; readonly retryAfterMs: number }

export interface FinalMessages {
  /** The first bytes of each message, in order; at least `headBytes` each. */
  readonly heads: readonly Uint8Array[]
  readonly dataBytes: number
}

export interface Target {
  readonly name: string
  /** Number of entry points. `submit` takes a zero-based index. */
  readonly endpointCount: number
  readonly processes: readonly MeasuredProcess[]
  /** Sends one request. Rejects if the entry point does not respond. */
  submit(endpoint: number, messages: readonly Uint8Array[]): Promise<SubmitResult>
  /** Calls `onFinal` once for each block, or equivalent unit, that a reader sees from now on. Resolves once subscribed,
   *  with a function that unsubscribes. */
  follow(onFinal: (block: FinalMessages) => void, onLost: (error: Error) => void): Promise<() => void>
  /** The system's own counters since startup, such as fsyncs. Unavailable ones are omitted. */
  counters?(): Promise<Readonly<Record<string, number>>>
}

export interface MeasuredProcess {
  readonly name: string
  readonly pid: number
}
