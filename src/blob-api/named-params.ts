// Converts named JSON-RPC parameters to positional ones.
import { wrongParams } from './errors.ts'

const names: Readonly<Record<string, readonly string[]>> = {
  'blob.Submit': ['blobs', 'options'],
  'blob.Get': ['height', 'namespace', 'commitment'],
  'blob.GetAll': ['height', 'namespaces'],
  'blob.GetProof': ['height', 'namespace', 'commitment'],
  'blob.Included': ['height', 'namespace', 'proof', 'commitment'],
  'blob.Subscribe': ['namespace', 'fromHeight'],
  'blob.SubscribeFromStartHeight': ['namespace', 'startHeight'],
  'header.GetByHeight': ['height'],
  'header.GetByHash': ['hash'],
  'header.GetRangeByHeight': ['from', 'to'],
  'header.WaitForHeight': ['height'],
}

/** @throws RpcError for an unknown parameter name. */
export function byPlace(method: string, params: unknown): readonly unknown[] {
  if (params === undefined || params === null) return []
  if (Array.isArray(params)) return params
  if (typeof params !== 'object') throw wrongParams('params: expected a list or an object')
  // Other methods either take no parameters or get a "method not found" error.
  const known = Object.hasOwn(names, method) ? names[method] : undefined
  if (known === undefined) return []
  const other = Object.keys(params).find((name) => !known.includes(name))
  if (other !== undefined)
    throw wrongParams(`params: ${method} has no parameter "${other}"; expected ${known.join(', ')}`)
  return known.map((name) => (params as Record<string, unknown>)[name])
}
