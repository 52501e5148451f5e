// Reads what a node's own databases say about its chain, for `ChainTrust` to judge by.
import { setOfGenesis } from '../../../core/codec/index.ts'
import { type ChainStore, unlessUnreadable } from '../../../state/storage/index.ts'
import type { BlockId, Genesis, ValidatorSet } from '../../../core/types/index.ts'
import type { OwnFacts, Term } from '../trust/facts.ts'

/** The blocks that a node has verified: its database, or the damaged one from which that is being rebuilt. */
export type OwnChain = Pick<
  ChainStore,
  'tip' | 'firstHeight' | 'recordedIdAt' | 'readHeader' | 'readSets' | 'readSetLinks'
>

export function ownChain(store: OwnChain, damaged: OwnChain | undefined): OwnChain {
  return damaged !== undefined && damaged.tip.height > store.tip.height ? damaged : store
}

/** The ids of a chain, which suffice to judge its own blocks. */
export function ownIds(own: Pick<OwnChain, 'tip' | 'firstHeight' | 'recordedIdAt'>): OwnFacts {
  const { tip, firstHeight } = own
  return { tip, firstHeight, idAt: (height) => own.recordedIdAt(height), nextTerms: [], sets: [] }
}

/** @param own undefined for a node without blocks. */
export async function readOwnFacts(genesis: Genesis, own: OwnChain | undefined): Promise<OwnFacts> {
  if (own === undefined || own.tip.height === 0) {
    const tip = { height: 0, blockId: genesis.hash as string as BlockId }
    const nextTerms = [{ from: 1, to: 1, hash: setOfGenesis(genesis).hash }]
    return {
      ...ownIds({ tip, firstHeight: 1, recordedIdAt: (at) => (at === 0 ? tip.blockId : undefined) }),
      nextTerms,
    }
  }
  const stored = (await unlessUnreadable(() => own.readSets())) ?? []
  const termAt = (height: number, { hash }: Pick<ValidatorSet, 'hash'>): Term => ({
    from: height,
    to: height,
    hash,
  })
  for (let height = own.tip.height; height > 0; height -= 1) {
    const block = await unlessUnreadable(() => own.readHeader(height))
    if (block === undefined || block.id !== own.recordedIdAt(height)) continue
    const decided = stored.filter(({ from }) => from === height + 2).map(({ from, set }) => termAt(from, set))
    const nextTerms = [termAt(height + 1, { hash: block.header.nextValidatorsHash }), ...decided]
    // Only the hash identifies a set: a record from before checksums may have a damaged height.
    const sets = stored.map(({ set }) => set).filter((set) => nextTerms.some(({ hash }) => hash === set.hash))
    return { ...ownIds(own), nextTerms, sets }
  }
  const newest = stored.at(-1)
  return {
    ...ownIds(own),
    storedTerm: newest && termAt(newest.from, newest.set),
    sets: newest ? [newest.set] : [],
  }
}

/** The facts of a node that serves `store`.
 *  @param damaged the database from which `store` is being rebuilt. It may have lost sets without a trace. */
export async function readServedFacts(
  genesis: Genesis,
  store: OwnChain & Pick<ChainStore, 'readServedSets'>,
  damaged?: OwnChain,
): Promise<OwnFacts> {
  const { height } = store.tip
  const read = await readOwnFacts(genesis, store)
  // An intact database would have a record of any other set two heights above its last block.
  const nextTerms = read.nextTerms.map((term, at, all) =>
    height > 0 && at === all.length - 1 && term.from > height ? { ...term, to: height + 2 } : term,
  )
  const intact = { ...read, nextTerms }
  const sets = [{ from: 1, set: setOfGenesis(genesis) }, ...(await store.readServedSets())]
  const served = { height, signers: sets.filter(({ from }) => from <= height).map(({ set }) => set.hash) }
  if (ownChain(store, damaged) === store) return { ...intact, served }
  const old = await readOwnFacts(genesis, damaged)
  return {
    ...old,
    idAt: (at) => old.idAt(at) ?? intact.idAt(at),
    nextTerms: [...intact.nextTerms, ...old.nextTerms].sort((a, b) => a.from - b.from),
    sets: [...intact.sets, ...old.sets],
    served,
  }
}
