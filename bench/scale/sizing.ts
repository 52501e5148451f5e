// A model of one validator's CPU time and traffic, and the runs of real nodes that it was fitted to.
import { defaultSettings } from '../../src/node/network/ports.ts'

export interface Load {
  readonly validators: number
  /** All three per second. A message has 200 bytes. */
  readonly messages: number
  readonly blocks: number
  readonly batches: number
  /** Whether large proposals name their commitments instead of carrying them. The recorded runs' did not. */
  readonly hasReferences?: boolean
}

export interface Needs {
  readonly cores: number
  /** Received, and on average also sent. */
  readonly megabits: number
}

export const cost = { idleCores: 0.015, frameMs: 1.8, messageMs: 0.035, frameBytes: 200, messageBytes: 210 }
/** A batch's id and receive time in a pool commitment. */
export const entryBytes = 40

/** Averages over the validators of `bench:compare` and `diseq bench`, from the counters in their JSON output. */
export const runs: readonly (Load & Needs)[] = [
  { validators: 4, messages: 20, blocks: 20.1, batches: 20.1, cores: 0.36, megabits: 0.35 },
  { validators: 4, messages: 1_003, blocks: 16.9, batches: 73.1, cores: 0.45, megabits: 1.69 },
  { validators: 4, messages: 11_479, blocks: 1.33, batches: 18.8, cores: 0.44, megabits: 13.96 },
  { validators: 10, messages: 3_524, blocks: 0.36, batches: 10.9, cores: 0.19, megabits: 5.41 },
  { validators: 16, messages: 1_819, blocks: 0.19, batches: 8.3, cores: 0.117, megabits: 3.43 },
  { validators: 32, messages: 21, blocks: 0.13, batches: 18.6, cores: 0.06, megabits: 0.46 },
]

export function needsOf(load: Load): Needs {
  const { validators, messages, blocks, batches } = load
  // Every other validator sends a commitment and two votes per block.
  const frames = 3 * (validators - 1) * blocks + batches
  // Each commitment lists each batch. It arrives by itself, and again in a proposal that is not sent by reference.
  const isReferred =
    load.hasReferences === true && proposalBytes(load) > defaultSettings.referenceThresholdBytes
  const listedBytes = (isReferred ? 1 : 2) * blocks * proposalBytes(load)
  const dataBytes = (messages * cost.messageBytes * (validators - 1)) / validators
  return {
    cores: cost.idleCores + (frames * cost.frameMs + messages * cost.messageMs) / 1_000,
    megabits: (8 * (dataBytes + frames * cost.frameBytes + listedBytes)) / 1e6,
  }
}

function proposalBytes({ validators, blocks, batches }: Load): number {
  return (validators * entryBytes * batches) / blocks
}

/** Validators far apart make about two blocks per second, and a busy one about two batches per block. */
export function wideAreaLoad(validators: number, messages: number): Load {
  return { validators, messages, blocks: 2, batches: 2 * 2 * validators, hasReferences: true }
}
