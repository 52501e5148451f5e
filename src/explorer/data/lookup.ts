// Resolves searches that need requests to the node.
import { ClientError } from '../../client/index.ts'
import { withoutRequestHeader } from '../../client/consumer/content.ts'
import { bytesToHex, decodeEnvelope, maxNamespaceBytes } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/portable/index.ts'
import type { ProvenKey, Verdict } from '../../proofs/index.ts'
import { keyOfData } from '../../core/trie/verify.ts'
import { equalBytes } from '../../util/bytes.ts'
import { bytesOfInput } from '../logic/message-text.ts'
import type { Route } from '../logic/routes.ts'
import { type Candidate, encodingOf, type Lookup } from '../logic/search.ts'
import { client, getJson, ignoreLag } from './api.ts'
import { loadBlock, loadSummaries } from './blocks.ts'
import { finalHeight, firstHeight } from './feed.ts'
import { findNamespace } from './namespaces.ts'
import { Scan, type ScannedMessage } from './scan.ts'
import { shownIds, shownMessages, shownNamespaces } from './shown.ts'
import { verify } from './verifier.ts'

/** The view to open, a scan that has not found it so far, or undefined if there is none. */
type Finding = Route | Scan | undefined

/** A search that has not read all blocks yet. */
export interface Unfinished {
  /** The newest block that has not been read. */
  readonly next: number
  readonly resume: () => Promise<Result>
}

/** Undefined if nothing matches. */
export type Result = Route | Unfinished | undefined

const encode = (text: string) => new TextEncoder().encode(text)

/** The view of the first candidate that exists. */
export async function findFirst(candidates: readonly (Candidate | Scan)[]): Promise<Result> {
  const scans: Scan[] = []
  const deferred: Candidate[] = []
  for (const candidate of candidates) {
    if (!(candidate instanceof Scan) && candidate.isPartial && scans.length > 0) {
      deferred.push(candidate)
      continue
    }
    const found = await attempt(candidate)
    if (found instanceof Scan) {
      if (found.next !== undefined) scans.push(found)
    } else if (found !== undefined) return found
  }
  if (scans.length === 0) return undefined
  return {
    next: Math.max(...scans.map(({ next = 0 }) => next)),
    resume: () => findFirst([...scans, ...deferred]),
  }
}

async function attempt(candidate: Candidate | Scan): Promise<Finding> {
  if (candidate instanceof Scan) return (await candidate.advance()) ?? candidate
  return 'view' in candidate ? candidate : lookUp(candidate)
}

async function lookUp(lookup: Lookup): Promise<Finding> {
  switch (lookup.kind) {
    case 'hash':
      return findByHash(lookup.hash)
    case 'abbreviation': {
      const fits = (id: string) => id.startsWith(lookup.start) && id.endsWith(lookup.end)
      const shown = [...shownIds.values(), ...shownMessages.keys()].find(fits)
      const found = shown === undefined ? undefined : await findByHash(shown)
      return found ?? attempt(new Scan({ isBlock: fits, isMessage: ({ id }) => fits(id) }))
    }
    case 'position': {
      const [message] = (await loadBlock(lookup.height, [lookup.index]))?.block.messages ?? []
      return message && { view: 'message', id: message.id }
    }
    case 'time':
      return findByTime(lookup.time)
    case 'namespace':
      return findByName(lookup.text)
    case 'text':
      return (await findByName(lookup.text)) ?? findByText(lookup.text)
  }
}

async function findByHash(id: string): Promise<Route | undefined> {
  if ((await client.message(id).catch(ignoreLag)) !== undefined) return { view: 'message', id }
  const block = await getJson<{ height: number }>(`/v1/blocks/${id}`)
  return block && { view: 'block', height: block.height }
}

/** Also accepts `[*]` and `[,]`, as readers spell those characters. */
async function findByName(text: string): Promise<Route | undefined> {
  for (const namespace of new Set([text, text.trim(), text.trim().replaceAll(/\[([*,])\]/g, '$1')]))
    if (encode(namespace).length <= maxNamespaceBytes && (await findNamespace(namespace)))
      return { view: 'namespace', namespace }
  return undefined
}

/** There is no full-text index. But a message's id follows from its data and namespace if it has no timestamp, and the trie
 *  key follows from the data alone. Only a scan finds the content of a signed message. */
async function findByText(text: string): Promise<Finding> {
  // Text such as "2024" is also valid hex.
  const candidates = new Map(
    [encode(text), encode(text.trim()), bytesOfInput(text)].map((data) => [
      bytesToHex(keyOfData(data)),
      data,
    ]),
  )
  for (const data of candidates.values())
    for (const name of [undefined, ...[...shownNamespaces.keys()].slice(-20)]) {
      const id = bytesToHex(sha256(encodingOf(data, name)))
      if ((await client.message(id).catch(ignoreLag)) !== undefined) return { view: 'message', id }
    }
  const scan = new Scan({
    isMessage: (message, height) => hasContent(message, height, [...candidates.values()]),
  })
  return (await scan.advance()) ?? (await findKey([...candidates.keys()])) ?? scan
}

async function hasContent(
  message: ScannedMessage,
  height: number,
  wanted: readonly Uint8Array[],
): Promise<boolean> {
  const isWanted = (data: Uint8Array | undefined) =>
    data !== undefined && wanted.some((each) => equalBytes(each, data))
  if (isWanted(message.data)) return true
  // A copy with a bad signature must not hide the original.
  const claimed = decodeEnvelope(message.data)?.content
  return (
    isWanted(claimed && withoutRequestHeader(claimed).content) &&
    isWanted((await verify({ kind: 'content', message, height })).data)
  )
}

async function findKey(keys: readonly string[]): Promise<Route | undefined> {
  for (const key of keys) {
    const { verdict } = (await loadTrieProof(key).catch(ignoreLongAbsence)) ?? {}
    if (verdict?.ok && verdict.data !== undefined) return { view: 'key', key }
  }
  return undefined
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
async function findByTime(time: number): Promise<Route | undefined> {
  let [low, high] = [firstHeight.value, finalHeight.value]
  if (high === 0) return undefined
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const [block] = await loadSummaries(middle, 1)
    if ((block?.time ?? 0) >= time) high = middle
    else low = middle + 1
  }
  return { view: 'block', height: low }
}
