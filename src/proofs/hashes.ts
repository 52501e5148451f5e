// The hashes that a verifier computes for every message, by the fastest means that its trusted state allows.
import { merkleRootOfIds, sha256 as builtInSha256, sha256Hex } from '#crypto'
import { bytesToHex } from '../core/codec/index.ts'
import { namespaceRoot, sequenceRoot } from '../core/sequencing/roots.ts'
import type { Hash, MessageId } from '../core/types/index.ts'
import type { Trust } from './trust.ts'

type Hasher = Pick<Trust, 'sha256'>

/** A smaller tree does not repay the time that the hashing lanes take to start. */
const laneLeavesMin = 64

/** The id of an encoded message. */
export function idOfEncoded({ sha256 }: Hasher, bytes: Uint8Array): MessageId {
  const id: string = sha256 === builtInSha256 ? sha256Hex(bytes) : bytesToHex(sha256(bytes))
  return id as MessageId
}

/** Equals `sequenceRoot`. */
export function rootOfBlock({ sha256 }: Hasher, ids: readonly MessageId[]): Hash {
  return lanesFor(sha256, ids.length)?.(ids) ?? sequenceRoot(ids, sha256)
}

/** Equals `namespaceRoot`. */
export function rootOfNamespace({ sha256 }: Hasher, pairs: Parameters<typeof namespaceRoot>[0]): Hash {
  const root = lanesFor(sha256, pairs.length)?.(
    pairs.map(({ id }) => id),
    pairs.map(({ index }) => index),
  )
  return root ?? namespaceRoot(pairs, sha256)
}

/** Undefined if the user has replaced SHA-256, or the runtime cannot run the lanes, as with `node --jitless`. */
function lanesFor(sha256: Hasher['sha256'], leafCount: number): typeof merkleRootOfIds | undefined {
  const isUsable = sha256 === builtInSha256 && 'WebAssembly' in globalThis
  return isUsable && leafCount >= laneLeavesMin ? merkleRootOfIds : undefined
}
