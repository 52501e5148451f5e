// Describes a genesis file to its operators before the launch: the failures that it tolerates, and what is hard to change.
import { durationOf, rulesOf } from '../../core/codec/index.ts'
import { isClosedChain } from '../home/closed.ts'
import { protocolOfSpans } from '../../core/sequencing/index.ts'
import type { Genesis } from '../../core/types/index.ts'

/** Returns the lines to print about fault tolerance, permanent choices and access. */
export function genesisNotes(genesis: Genesis): string[] {
  const access = isClosedChain(genesis.chainId)
    ? 'Closed: nodes admit only validators, listed peers and clients with a token.'
    : 'Open: anybody who reaches a node can read and write. For a private network, add --closed.'
  return [...faultToleranceNotes(genesis), ...parameterNotes(genesis), access]
}

function faultToleranceNotes(genesis: Genesis): string[] {
  const { powerTotal, quorum, faultyMax } = rulesOf(genesis).thresholds
  const summary = `Quorum: ${quorum} of ${powerTotal} voting power; tolerates ${faultyMax} faulty.`
  const indispensable = genesis.validators.filter(({ power }) => power > faultyMax).map(({ name }) => name)
  if (indispensable.length === 0) return [summary]
  const validatorsMin = genesis.faultModel === 'byzantine' ? 4 : 3
  return [
    summary,
    `Warning: the chain halts if ${indispensable.join(' or ')} fails. Tolerating any one failure takes ${validatorsMin} validators of equal power.`,
  ]
}

function parameterNotes({ faultModel, protocol = 1, eraBlocks = 0 }: Genesis): string[] {
  const isFixed = faultModel === 'synchronous'
  // Raising the protocol takes every validator, and eras need version 2.
  const laterText = (isUpgrade: boolean) =>
    isFixed ? '' : `, or later by a change request${isUpgrade ? ' that every validator signs' : ''}`
  const lines = [
    `Permanent: the chain id and the fault model (${faultModel})${isFixed ? ', and in this model the validators and all parameters' : ''}.`,
  ]
  if (protocol < protocolOfSpans)
    lines.push(
      `Namespace summaries, which shorten the proofs of a quiet namespace, are off. Enable them with --set protocol=${protocolOfSpans}${laterText(true)}.`,
    )
  if (eraBlocks === 0)
    lines.push(
      `Eras, which pruning requires, are off. Enable them with --set eraBlocks=N${laterText(protocol === 1)}.`,
    )
  else
    lines.push(
      `An era of ${eraBlocks} blocks lasts ${durationOf(eraBlocks * 200)} at 5 blocks/s, and ${durationOf(eraBlocks * 10)} at 100.`,
    )
  return lines
}
