// The read rights that each method of the blob API requires. A method that is not named here requires the right to
// read everything.
import type { Need } from '../../state/accounts/index.ts'
import type { Call } from './calls.ts'
import { lastNamespaceOf } from './cut-blobs.ts'
import { RpcError } from './errors.ts'
import { listNamespaceOf, pieceNamespaceOf } from './large-blobs.ts'
import { messageNamespaceOf, namespaceOf } from './namespace.ts'
import { listOf } from './params.ts'

export const maxNamespaces = 100

/** @throws RpcError if the caller may not make this call. */
export function requireRights({ caller, method, params }: Call): readonly Need[] {
  if (caller === undefined) return []
  const needs = needsOf(method, params)
  const lacking = needs.find((need) => !caller.allows(need))
  if (lacking !== undefined) throw new RpcError(caller.deny(lacking).reason)
  return needs
}

/** Opens a subscription that ends when its caller loses the right to it. @throws RpcError */
export function whileAllowed(
  call: Call,
  open: (signal: AbortSignal) => AsyncIterable<unknown> | undefined,
): AsyncIterable<unknown> {
  const lost = new AbortController()
  const values = open(AbortSignal.any([call.signal, lost.signal])) ?? []
  requireRights(call)
  return (async function* () {
    // The accounts may have changed before the first value is asked for.
    const unwatch = call.caller?.whenDenied(requireRights(call), () => lost.abort())
    try {
      yield* values
    } finally {
      unwatch?.()
    }
  })()
}

function needsOf(method: string, params: readonly unknown[]): readonly Need[] {
  // The node checks the messages of a submission.
  if (/^(header\.|blob\.(Submit|GetCommitmentProof)$)/.test(method)) return ['chain']
  if (/^blob\.(Get|GetProof|Included)$/.test(method)) return needsFor(params[1], 'namespace')
  if (/^blob\.Subscribe(FromStartHeight)?$/.test(method)) return needsFor(params[0], 'namespace')
  if (method !== 'blob.GetAll') return ['all']
  const named = listOf(params[1] ?? [], 'namespaces', maxNamespaces)
  return named.flatMap((each, at) => needsFor(each, `namespace ${at}`))
}

/** A large blob is assembled from further namespaces. */
function needsFor(parameter: unknown, at: string): readonly Need[] {
  const name = messageNamespaceOf(namespaceOf(parameter, at))
  const names = [name, pieceNamespaceOf(name), lastNamespaceOf(name), listNamespaceOf(name)]
  return names.map((namespace) => ({ namespace }))
}
