// The current validator set, as reported by the operator's node, and whether a change request can apply to it.
import { isDeepStrictEqual } from 'node:util'
import { decodeSet, setOfGenesis } from '../codec/index.ts'
import { sha256 } from '../crypto/native/index.ts'
import { HomeError } from '../home/home-error.ts'
import { checkRequest } from '../sequencing/index.ts'
import type { Genesis, SetRequest, TimeMs, ValidatorSet } from '../types/index.ts'
import type { RequestFile } from './files.ts'
import { changedParameters } from './parameters.ts'

/** Decodes a set from a node's response. @param encoded the set in base64. @throws HomeError 'wrong-file' */
export function readCurrentSet(encoded: string, genesis: Genesis, node: string): ValidatorSet {
  const bytes = new Uint8Array(Buffer.from(encoded, 'base64'))
  if (Buffer.from(sha256(bytes)).toString('hex') === genesis.validatorsHash) return setOfGenesis(genesis)
  const decoded = decodeSet(bytes, sha256)
  if (decoded.ok) return decoded.value
  throw new HomeError('wrong-file', `${node}: cannot decode its validator set: ${decoded.reason}`)
}

/** Why a request cannot apply to this set, regardless of signatures; undefined if it can. */
export function refusalOf(
  { request, genesisHash }: RequestFile,
  { set, genesis, time }: { readonly set: ValidatorSet; readonly genesis: Genesis; readonly time: TimeMs },
): string | undefined {
  if (genesisHash !== genesis.hash)
    return `it is for the chain with genesis ${genesisHash}, but this node has genesis ${genesis.hash}`
  // The operator may be retrying a submission that had already succeeded.
  if (isApplied(request, set))
    return `this request has already been applied, as change ${set.number}; nothing to do`
  if (request.number <= set.number)
    return `superseded by change ${set.number}; propose a new request and collect signatures again`
  return checkRequest(request, { set, time })
}

/** Whether this set is the request's result. */
export function isApplied(request: SetRequest, set: ValidatorSet): boolean {
  return (
    request.number === set.number &&
    isDeepStrictEqual(request.validators, set.validators) &&
    changedParameters(set, request).length === 0
  )
}
