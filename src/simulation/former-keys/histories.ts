// The real history of a long-range attack, and the forgeries that the keys of its former validators allow.
import { defaultProtocol, eraBlocksBounds, type FinalBlock, isListable } from '../../core/codec/index.ts'
import { eraLeadBlocks } from '../../core/sequencing/index.ts'
import type { Batch, Checkpoint, Height, SetPlan, ValidatorSet } from '../../core/types/index.ts'
import { validatorsOf } from '../genesis.ts'
import type { SimulatedNode } from '../node.ts'
import { type DiskImage, emptyImage } from '../world/disk.ts'
import type { Random } from '../world/random.ts'
import { BlockWriter, type Holds, holdsQuorum, membersOf } from './block-writer.ts'
import type { Stage } from './stage.ts'

/** A chain, and a node that serves it. */
export interface History {
  readonly node: SimulatedNode
  readonly blocks: ReadonlyMap<Height, FinalBlock>
  /** Height of the last block that it shares with the real history. */
  readonly forkHeight: Height
}

/** The real chain up to a height: as a checkpoint, and as a database. */
export interface Snapshot extends Checkpoint {
  readonly image: DiskImage
}

export interface RealHistory extends History {
  /** By height, from 0. */
  readonly snapshots: readonly Snapshot[]
  readonly tip: Snapshot
  readonly isFormer: Holds
  /** The first block after which former validators never have a quorum. */
  readonly safeFrom: Height
}

/** Continues a chain until some of its validators have left for good, and for a while after that. */
export async function realHistory(stage: Stage, first: readonly FinalBlock[]): Promise<RealHistory> {
  const { common, random } = stage
  const node = await stage.serve(emptyImage)
  const writer = new BlockWriter(node, common, () => true)
  const blocks = new Map<Height, FinalBlock>()
  let tip: Snapshot = { ...writer.state, from: 1, image: emptyImage }
  const snapshots = [tip]
  const add = (final: FinalBlock) => {
    const { height, blockId, set } = writer.state
    tip = {
      height,
      blockId,
      set,
      from: set.hash === tip.set.hash ? tip.from : height + 1,
      image: node.disk.image(),
    }
    snapshots.push(tip)
    blocks.set(height, final)
  }
  const grow = async (count: number, batch?: Batch) => {
    for (let made = 0; made < count; made++) {
      const batches = made === 0 && batch !== undefined ? [batch] : [writer.batchOf('real')]
      add(await writer.write(batches, writer.state.time + 100))
    }
  }
  for (const final of first) add(await writer.copy(final))
  const known = writer.state.nextSet.validators.length
  const incoming = random.between(1, 3)
  await grow(random.between(2, 12))
  for (let left = random.between(1, 3); left > 0; left--) {
    // Most validators of the last set are new.
    const isNew = (index: number) => (left === 1 ? index >= known : index === 0)
    const draw = (index: number) =>
      isNew(index) ? random.between(1, 3) : Number(random.chance(left === 1 ? 0.15 : 0.5))
    const powers = Array.from({ length: known + incoming }, (_, index) => draw(index))
    await grow(
      left > 1 && random.chance(0.15) ? 80 : random.between(2, 12),
      writer.request(planOf(writer.state.nextSet, powers, random)),
    )
  }
  const doubled = tip.set.validators.map(({ power }) => 2 * power)
  if (random.chance(0.3)) await grow(random.between(2, 12), writer.request(planOf(tip.set, doubled, random)))
  await grow(random.pick([0, 15, 15, 30, 80]))
  // State sync needs the ids of the blocks before an era, which only blocks of a chain with eras have. An era of a real
  // network's length is out of reach, because each block keeps a copy of the database.
  const { eraBlocks, firstEra } = tip.set
  const hasShortEras = eraBlocks > 0 && eraBlocks < eraBlocksBounds[0]
  if (hasShortEras && !common.genesis.eraBlocks) await grow(firstEra + eraLeadBlocks - tip.height)
  const current = membersOf(tip.set)
  const isFormer = (validator: number) => !current.includes(validator)
  const safeFrom = snapshots.findLastIndex(({ set }) => holdsQuorum(isFormer, set, common)) + 1
  return { node, blocks, forkHeight: tip.height, snapshots, tip, isFormer, safeFrom }
}

/** Often enables eras, short enough that a chain has several. */
function planOf(set: ValidatorSet, powers: readonly number[], random: Random): SetPlan {
  const eras = set.eraBlocks === 0 && random.chance(0.3)
  const protocol = Math.max(set.protocol, defaultProtocol)
  const rules = eras ? { protocol, eraBlocks: random.pick([4, 7, 12]) } : {}
  return { ...set, ...rules, validators: validatorsOf(powers) }
}

/** Any height, but mostly one near the start, a change of validators, the tip or one of `others`. */
export function drawSnapshot(real: RealHistory, random: Random, others: readonly Height[] = []): Snapshot {
  const { snapshots, tip, safeFrom } = real
  const any = random.pick(snapshots)
  const near = random.pick([0, any.height, any.from - 1, safeFrom, safeFrom, tip.height, ...others])
  return snapshots[near + random.pick([0, 0, 0, -1, -2, 1, -random.between(0, 10)])] ?? any
}

/** Forks the real history, usually where former validators had a quorum. Each forged block has a message of its own,
 *  nothing, the real block's content, or a change to a set that is invented or real. Once the forger lacks a quorum
 *  of the set that its chain names, it continues with an earlier set or with invalid signatures. */
export async function forgedHistory(stage: Stage, real: RealHistory): Promise<History> {
  const { common, random } = stage
  const { snapshots, isFormer, safeFrom, tip } = real
  const drawn = drawSnapshot(real, random)
  const earlier = [random.between(0, safeFrom), safeFrom - random.between(1, 4)]
  const fork = snapshots[random.pick([...earlier, ...earlier, safeFrom, safeFrom, drawn.height])] ?? drawn
  const node = await stage.serve(fork.image)
  const writer = new BlockWriter(node, common, isFormer)
  const isHeld = (set: ValidatorSet) => holdsQuorum(isFormer, set, common)
  let held = snapshots.findLast(({ height, set }) => height <= fork.height && isHeld(set))?.set
  const usurps = random.chance(0.7)
  const copyRate = random.pick([0, 0.5, 1])
  const changeRate = random.pick([0, 0, 0.1])
  // When it hands over to a real set that it does not control: early, on time, as late as possible, or never.
  const handover = random.pick([
    fork.height,
    safeFrom - 1,
    tip.height - 1,
    tip.height - 1,
    Infinity,
    Infinity,
  ])
  const stepMs = random.pick([1, 100, 60_000])
  const contentAt = (height: Height): readonly Batch[] => {
    const { nextSet } = writer.state
    const next = snapshots.find(({ set }) => set.number === nextSet.number + 1)
    const isDue = next?.from === height + 2
    if (next !== undefined && (isHeld(next.set) ? isDue && random.chance(copyRate) : height >= handover))
      return [writer.request(next.set)]
    const powers = nextSet.validators.map((_, index) => (isFormer(index) ? random.between(1, 3) : 0))
    if (powers.some(Boolean) && random.chance(isDue && isHeld(next.set) ? 1 : changeRate))
      return [writer.request(planOf(next?.set ?? nextSet, powers, random))]
    const copied = real.blocks.get(height)?.batches.filter((batch) => isListable(writer.state.set, batch))
    return random.pick([[], [writer.batchOf('forged')], (random.chance(copyRate) && copied) || []])
  }
  const blocks = new Map([...real.blocks].slice(0, fork.height))
  const last = random.pick([safeFrom - 3, tip.height, tip.height, tip.height + 15]) + random.between(0, 8)
  for (let height = fork.height + 1; height <= Math.max(fork.height + 1, last); height++) {
    const { set, time } = writer.state
    if (isHeld(set)) held = set
    const signing = usurps ? held : set
    blocks.set(height, await writer.write(signing === set ? contentAt(height) : [], time + stepMs, signing))
  }
  return { node, blocks, forkHeight: fork.height }
}
