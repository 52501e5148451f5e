// Resolves searches that need requests to the node.
import { ClientError } from '../../client/index.ts'
import { bytesToHex } from '../../codec/index.ts'
import { sha256 } from '../../crypto/portable/index.ts'
import type { ProvenKey, Verdict } from '../../proofs/index.ts'
import { keyOfData } from '../../trie/verify.ts'
import { bytesOfInput } from '../logic/message-text.ts'
import type { Route } from '../logic/routes.ts'
import { encodingOf, type Lookup } from '../logic/search.ts'
import { client, getJson, ignoreLag } from './api.ts'
import { loadSummaries } from './blocks.ts'
import { finalHeight, firstHeight, namespaces } from './feed.ts'
import { findNamespace } from './namespaces.ts'
import { verify } from './verifier.ts'

/** The view to open, or a sentence if nothing was found. */
export function resolveLookup(lookup: Lookup): Promise<Route | string> {
  if (lookup.kind === 'time') return findByTime(lookup.time)
  return lookup.kind === 'hash' ? findByHash(lookup.hash) : findByText(lookup.text)
}

async function findByHash(id: string): Promise<Route | string> {
  if ((await client.message(id).catch(ignoreLag)) !== undefined) return { view: 'message', id }
  const block = await getJson<{ height: number }>(`/v1/blocks/${id}`)
  return block === undefined ? 'No message or block has this id.' : { view: 'block', height: block.height }
}

/** There is no full-text index. But a message's id follows from its data and namespace if it has no timestamp, and the
 *  trie key follows from the data alone. */
async function findByText(text: string): Promise<Route | string> {
  const encode = (value: string) => new TextEncoder().encode(value)
  const namespace = text.trim()
  if (encode(namespace).length <= 64 && (await findNamespace(namespace)))
    return { view: 'namespace', namespace }
  // Text such as "2024" is also valid hex.
  const candidates = new Map(
    [bytesOfInput(text), encode(text)].map((data) => [bytesToHex(keyOfData(data)), data]),
  )
  for (const [key, data] of candidates) {
    for (const name of [undefined, ...namespaces.value.slice(-20)]) {
      const id = bytesToHex(sha256(encodingOf(data, name)))
      if ((await client.message(id).catch(ignoreLag)) !== undefined) return { view: 'message', id }
    }
    const { verdict } = (await loadTrieProof(key).catch(ignoreLongAbsence)) ?? {}
    if (verdict?.ok && verdict.data !== undefined) return { view: 'key', key }
  }
  return 'No results. Namespaces and older messages match only by their exact, complete text.'
}

/** On a very long chain the node refuses to prove absence, which for a search simply means no match. */
function ignoreLongAbsence(error: unknown): undefined {
  if (error instanceof ClientError && error.status === 422) return undefined
  throw error
}

/** Undefined if there are no blocks yet. */
export async function loadTrieProof(key: string) {
  const proof = await client.trieProof(key)
  if (proof === undefined) return undefined
  return {
    proof,
    verdict: (await verify({ kind: 'proof', proof, subject: { kind: 'trie', key } })) as Verdict<ProvenKey>,
  }
}

/** Binary search: block times increase with height. */
async function findByTime(time: number): Promise<Route | string> {
  let [low, high] = [firstHeight.value, finalHeight.value]
  if (high === 0) return 'There are no blocks yet.'
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const [block] = await loadSummaries(middle, 1)
    if ((block?.time ?? 0) >= time) high = middle
    else low = middle + 1
  }
  return { view: 'block', height: low }
}
