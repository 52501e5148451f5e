// The validator set at a height, and how much of its term this node can verify.
import type { ValidatorSetView } from '../../api/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'

export async function validatorSetView(
  store: Pick<ChainStore, 'genesisSet' | 'readSets' | 'readServedSets'>,
  height: Height,
): Promise<ValidatorSetView> {
  const served = (await store.readServedSets()).findLast(({ from }) => from <= height)
  if (served === undefined) return { from: 1, verifiedFrom: 1, set: store.genesisSet }
  const tied = (await store.readSets()).find(({ set }) => set.hash === served.set.hash)
  return { ...served, verifiedFrom: tied?.from ?? null }
}
