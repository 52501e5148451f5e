// The section of docs/internals/scale.md about what a node needs.
import { cost, entryBytes, needsOf, proposalBytes, runs, wideAreaLoad } from './sizing.ts'
import { table } from './table.ts'

const rounded = (value: number) => Number(value.toPrecision(2)).toLocaleString('en-US')
const count = (value: number) => value.toLocaleString('en-US')

export function sizingText(): string {
  const loads = [16, 32, 100].flatMap((validators) =>
    [1_000, 10_000].map((messages) => wideAreaLoad(validators, messages)),
  )
  return `## What a node needs

These figures come from a model, for messages of 200 bytes, two blocks per second, and two batches per validator and block. Up to 32 validators have run as real processes, but never at these rates, because they shared two cores.

${table(
  ['validators', 'messages/s', 'cores', 'Mbit/s in each direction', 'MB that a leader sends per proposal'],
  loads.map((load) => [
    load.validators,
    count(load.messages),
    rounded(needsOf(load).cores),
    rounded(needsOf(load).megabits),
    rounded(((load.validators - 1) * proposalBytes(load)) / 1e6),
  ]),
)}

Most of the work runs on one thread, so where the table says more than one core, expect fewer and larger blocks instead. Validators that are close together likewise make blocks as fast as their CPUs allow. A proposal carries every validator's list of batches, so a leader's upload grows with the cube of the number of validators: with 100, it takes most of a second at 1 Gbit/s.

In the model, a node uses ${cost.idleCores} cores when idle, ${cost.frameMs} ms for each frame that it receives, and ${1_000 * cost.messageMs} µs for each message. Frames are batches, and a commitment and two votes per validator and block. The node receives ${cost.frameBytes} bytes per frame, ${cost.messageBytes} per message, and twice ${entryBytes} per batch and validator. The constants are fitted to these runs on the machine of [Performance](../performance.md):

${table(
  [
    'validators',
    'messages/s',
    'blocks/s',
    'batches/s',
    'cores per node',
    'model',
    'Mbit/s received',
    'model',
  ],
  runs.map((run) => [
    run.validators,
    count(run.messages),
    rounded(run.blocks),
    rounded(run.batches),
    ...[run.cores, needsOf(run).cores, run.megabits, needsOf(run).megabits].map(rounded),
  ]),
)}`
}
