// Attaches to a proof the validator set links needed to verify it from the genesis file alone. Not part of
// `diseq/verify`.
import { decodeHeader, hexToBytes } from '../core/codec/index.ts'
import { checkAbsence, readAbsenceProofValue } from '../core/trie/verify.ts'
import type { Header, Height } from '../core/types/index.ts'
import { maxCarriedLinks, type SetLinkJson } from './formats.ts'
import { base64Of } from './json.ts'
import { verdictOf } from './refusals.ts'

/** The newest header of a proof or a link; undefined if it has none that decodes. */
export function newestHeaderOf(proof: unknown): Header | undefined {
  type Part = { readonly header?: unknown }
  const { header, headers, trie, first } = (proof ?? {}) as Part & {
    headers?: unknown
    trie?: Part
    first?: Part
  }
  const texts = [header, trie?.header, first?.header, Array.isArray(headers) ? headers.at(-1) : undefined]
  const decoded = texts.flatMap((text) => {
    const verdict = verdictOf(() => ({ header: decodeHeader(base64Of(text, 1024, 'header')) }))
    return verdict.ok && verdict.header.ok ? [verdict.header.value] : []
  })
  return decoded.sort((a, b) => b.height - a.height)[0]
}

/** The last block from which a trie proof says that a key (hex) is absent; undefined if it is no proof of absence. */
export function absenceEndOf(proof: unknown, key: string): Height | undefined {
  const [header, paths] = [newestHeaderOf(proof), readAbsenceProofValue(Object(proof).proof)]
  if (header === undefined || !paths.ok) return undefined
  const walk = { rootHash: hexToBytes(header.stateRoot), key: hexToBytes(key) }
  const verdict = checkAbsence({ ...walk, proof: paths.proof, isPartial: true })
  return verdict.ok ? verdict.tries?.last || header.stateHeight : undefined
}

/** Fetches the links from genesis to the set at a height. Verifies nothing.
 *  @param read returns a node's set chain for the blocks above a height; undefined if there is none. */
export async function linksUpTo(
  height: Height,
  read: (after: Height) => Promise<unknown>,
): Promise<readonly SetLinkJson[]> {
  const found: SetLinkJson[] = []
  for (let after = 0; ;) {
    const { links } = ((await read(after)) ?? {}) as { links?: readonly SetLinkJson[] }
    if (!Array.isArray(links) || links.length === 0) return found
    for (const link of links) {
      const at = newestHeaderOf(link)?.height ?? 0
      if (at <= after || at >= height || found.length === maxCarriedLinks) return found
      found.push(link)
      after = at
    }
  }
}

/** A proof that needs no links is returned unchanged, so that every verifier accepts it. */
export function withLinks<T>(proof: T, links: readonly SetLinkJson[]): T {
  return links.length === 0 ? proof : { ...proof, sets: links }
}
