// Validates changes to chain parameters in a validator set change request (protocol §3.8, U1 and U2).
import { eraBlocksBounds, limitNames } from '../codec/index.ts'
import type { SetPlan, ValidatorSet } from '../types/index.ts'

/** The protocol version that introduces eras. */
export const protocolOfEras = 2
const [shortestEra, longestEra] = eraBlocksBounds

type Parameters = Omit<SetPlan, 'validators'>

/** Returns why the `wanted` parameters cannot replace those of the validator set `set`, or undefined if they can. The
 *  decoder has already checked that each limit is within the range allowed in a genesis file.
 *  @param fewestBlocks minimum era length; overridden only in tests and simulations. */
export function checkParameters(
  wanted: Parameters,
  set: Pick<ValidatorSet, keyof Parameters>,
  fewestBlocks: number = shortestEra,
): string | undefined {
  const { protocol, limits } = wanted
  if (protocol < set.protocol)
    return `the request downgrades to protocol ${protocol}, but protocol ${set.protocol} is in effect`
  // If a limit were lowered, a pending batch might fit no block and would hold up the queue forever. Lowering
  // `maxCommitmentEntries` has no such effect.
  const lowered = limitNames.find(
    (name) => name !== 'maxCommitmentEntries' && limits[name] < set.limits[name],
  )
  if (lowered !== undefined) return `the request lowers ${lowered}, which can only increase`
  return wanted.eraBlocks === set.eraBlocks ? undefined : checkEras(wanted, set, fewestBlocks)
}

function checkEras(
  { protocol, eraBlocks }: Parameters,
  set: Pick<ValidatorSet, 'eraBlocks'>,
  fewestBlocks: number,
): string | undefined {
  if (set.eraBlocks !== 0) return `the request changes the era length, which is permanently ${set.eraBlocks}`
  if (protocol < protocolOfEras) return `the request enables eras, which require protocol ${protocolOfEras}`
  if (eraBlocks >= fewestBlocks && eraBlocks <= longestEra) return undefined
  return `the request sets eras of ${eraBlocks} blocks, but the allowed range is ${fewestBlocks} to ${longestEra}`
}
