// The messages between a test's process and the supervisor of its network (cli/commands/devnet/supervisor.ts).

export type Request =
  | {
      readonly kind: 'create'
      /** Flags of `diseq devnet`, by their names in camel case. */
      readonly network: Readonly<Record<string, string>>
      readonly config: Readonly<Record<string, string>>
    }
  | { readonly kind: 'stop-node' | 'start-node'; readonly index: number }
  | { readonly kind: 'stop' }

export interface Description {
  readonly directory: string
  readonly genesisFile: string
  readonly nodes: readonly string[]
  readonly blobApis: readonly string[]
  readonly homes: readonly string[]
  /** Null for a node that is not running. */
  readonly processIds: readonly (number | null)[]
}

/** Each request but `stop` gets one reply, in order. */
export type Reply =
  | { readonly kind: 'done'; readonly description: Description }
  | { readonly kind: 'failed'; readonly reason: string }
