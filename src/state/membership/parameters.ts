// Chain parameters that an operator sets by name, in a change request or a genesis file.
import {
  defaultLimits,
  defaultProtocol,
  limitNames,
  protocolNumber,
  protocolOfForest,
} from '../../core/codec/index.ts'
import { HomeError } from '../home/home-error.ts'
import { suggestion } from '../../util/spelling.ts'
import { checkParameters, protocolOfEras } from '../../core/sequencing/index.ts'
import type { ProtocolLimits, SetPlan, ValidatorSet } from '../../core/types/index.ts'

export { defaultProtocol, protocolNumber }

export interface ParameterSetting {
  /** One of `parameterNames`, case-insensitive. */
  readonly name: string
  readonly value: number
}

export interface ChangedParameter {
  readonly name: ParameterName
  readonly before: number
  readonly after: number
}

type Parameters = Omit<SetPlan, 'validators'>

const parameterNames = [...limitNames, 'eraBlocks', 'protocol'] as const
type ParameterName = (typeof parameterNames)[number]

/** Applies these changes to the parameters of `set`. The caller must check the limits' bounds.
 *  @throws HomeError 'contradiction' */
export function parametersFrom(set: ValidatorSet, wanted: readonly ParameterSetting[]): Parameters {
  const named = resolveNames(wanted)
  const { protocol, eraBlocks, limits } = withParameters(set, named)
  // Eras require protocol version 2 or later.
  const needsEras = named.eraBlocks !== undefined && (named.protocol ?? protocolOfEras) === protocolOfEras
  const changed = {
    protocol: needsEras ? Math.max(set.protocol, protocolOfEras) : protocol,
    eraBlocks,
    limits,
  }
  const refusal = checkParameters(changed, set)
  if (refusal !== undefined) throw contradiction(refusal)
  if (protocol > protocolNumber)
    throw contradiction(`protocol: this release supports only up to protocol ${protocolNumber}`)
  return changed
}

/** Returns the parameters of `set` with these values in place of its own, without any check. */
export function withParameters(set: Parameters, values: Partial<Record<ParameterName, number>>): Parameters {
  const { protocol, eraBlocks, ...limits } = { ...valuesOf(set), ...values }
  return { protocol, eraBlocks, limits }
}

/** Returns the parameters of a new network: the defaults with these changes. The genesis decoder checks the limits' bounds.
 *  @throws HomeError 'contradiction' */
export function genesisParameters(wanted: readonly ParameterSetting[]): Parameters {
  const { protocol = defaultProtocol, eraBlocks = 0, ...limits } = resolveNames(wanted)
  if (protocol > protocolNumber || (protocol < protocolOfForest && protocol !== 1))
    throw contradiction(
      `protocol: a network starts with version ${protocolOfForest} to ${protocolNumber}, or with 1`,
    )
  if (protocol === 1 && eraBlocks > 0)
    throw contradiction('eraBlocks: a network of protocol 1 can enable eras only later, by a change request')
  return { protocol, eraBlocks, limits: { ...defaultLimits, ...limits } }
}

function resolveNames(wanted: readonly ParameterSetting[]): Partial<Record<ParameterName, number>> {
  const values: Partial<Record<ParameterName, number>> = {}
  for (const { name: given, value } of wanted) {
    const name = parameterNames.find((known) => known.toLowerCase() === given.trim().toLowerCase())
    if (name === undefined)
      throw contradiction(
        `${given}: unknown parameter${suggestion(given, parameterNames)}; expected one of ${parameterNames.join(', ')}`,
      )
    if (name in values) throw contradiction(`${name}: set more than once`)
    values[name] = value
  }
  return values
}

export function changedParameters(before: Parameters, after: Parameters): ChangedParameter[] {
  const [from, to] = [valuesOf(before), valuesOf(after)]
  return parameterNames.flatMap((name) =>
    from[name] === to[name] ? [] : [{ name, before: from[name], after: to[name] }],
  )
}

/** Returns the pool size that a node needs to hold blocks and batches under these limits. */
export function poolBytesFor({ maxBatchBytes, maxBlockBytes }: ProtocolLimits): number {
  // The pool reserves fractions of its capacity for proposed blocks and for untrusted peers' batches; the factors are
  // derived from those fractions (`MempoolOptions`).
  return Math.max(4 * maxBlockBytes, 27 * maxBatchBytes)
}

function valuesOf({ protocol, eraBlocks, limits }: Parameters): Record<ParameterName, number> {
  return { ...limits, eraBlocks, protocol }
}

/** Returns the error for a change that the operator has asked for, and that is not possible. */
export function contradiction(why: string): HomeError {
  return new HomeError('contradiction', why)
}
