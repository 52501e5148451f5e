// The `ask` of a transport, made of a function for each kind of request.
import type { RequestName } from '../../src/core/codec/index.ts'
import type { PeerId } from '../../src/core/types/index.ts'

type Replies = { readonly [Name in RequestName]?: (peer: PeerId, request: never) => unknown }

export const askBy =
  (replies: Replies) =>
  (peer: PeerId, name: RequestName, request: unknown): never =>
    replies[name]?.(peer, request as never) as never
