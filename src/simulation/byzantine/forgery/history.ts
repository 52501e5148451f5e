// Invalid final blocks and links to validator sets, for nodes that sync.
import {
  decodeCertificate,
  encodeCertificate,
  encodeHeader,
  type FinalBlock,
  makeSet,
} from '../../../core/codec/index.ts'
import { sha256, sha256Hex } from '../../../core/crypto/native/index.ts'
import type { BlockId, Certificate, SetLink } from '../../../core/types/index.ts'
import { ownBlock } from '../forged.ts'
import { forgedCertificate, type Workshop } from './certificates.ts'
import { forgedBlock } from './frames.ts'

type Forgery = (genuine: FinalBlock, workshop: Workshop) => FinalBlock

const ofFinalization: Forgery = (genuine, workshop) => {
  const finalization = forgedCertificate(genuine.finalization, workshop)
  return finalization?.kind === 'finalization' ? { ...genuine, finalization } : genuine
}

const ofBlock: Forgery = (genuine, workshop) => ({
  ...genuine,
  block: forgedBlock(genuine.block, workshop) ?? genuine.block,
})

/** A block of its own, which no quorum has finalized. */
const ofRival: Forgery = (genuine, workshop) => {
  const block = ownBlock(workshop, genuine.block) ?? genuine.block
  const blockId = workshop.random.pick([block.id, genuine.block.id])
  return { ...genuine, block, finalization: { ...genuine.finalization, blockId } }
}

const ofBatch: Forgery = (genuine, { random }) => {
  const bad = random.between(0, genuine.batches.length - 1)
  const batches = genuine.batches.map((each, at) =>
    at === bad ? { ...each, signature: random.bytes(64) } : each,
  )
  return { ...genuine, batches }
}

/** Returns the genuine block if the way that was drawn does not apply. */
export function forgedFinalBlock(genuine: FinalBlock, workshop: Workshop): FinalBlock {
  const forgeries = [ofFinalization, ofFinalization, ofFinalization, ofBlock, ofRival, ofBatch]
  return workshop.random.pick(forgeries)(genuine, workshop)
}

/** A genuine link with a forged finalization. */
export function forgedLink(genuine: SetLink, workshop: Workshop): SetLink {
  const decoded = decodeCertificate(genuine.finalization)
  const forged = decoded.ok ? forgedCertificate(decoded.value, workshop) : undefined
  return forged === undefined ? genuine : { ...genuine, finalization: encodeCertificate(forged) }
}

/** A link from a recent block to a set in which the forger has all the voting power. */
export function inventedLink(workshop: Workshop): SetLink | undefined {
  const { self, stock, random, replica } = workshop
  const genuine = stock.certificates.findLast((each) => each.kind === 'finalization')
  const block = stock.blocks.findLast(({ id }) => id === genuine?.blockId)
  const current = genuine && replica()?.sets.at(genuine.height)?.set
  if (genuine === undefined || block === undefined || current === undefined) return undefined
  const validators = current.validators.map((each, at) => ({ ...each, power: at === self ? 1 : 0 }))
  const set = makeSet({ ...current, number: current.number + 1, validators }, sha256)
  const header = encodeHeader({ ...block.header, nextValidatorsHash: set.hash })
  const relabeled: Certificate = { ...genuine, blockId: sha256Hex(header) as string as BlockId }
  const finalization = random.pick([genuine, relabeled, forgedCertificate(relabeled, workshop) ?? relabeled])
  return { header, finalization: encodeCertificate(finalization), set: set.bytes }
}
