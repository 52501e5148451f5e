// Checks the write-ahead rules D1 and D3 directly: when a signature leaves an honest node, both it and the data that
// it depends on must survive a power loss. A violation rarely causes harm, because other validators usually have what
// the node lost, so this check inspects the node's disk instead of waiting for a failure.
import {
  batchPositionKey,
  type HeightFrame,
  heightKey,
  keyOfBlock,
  keyOfFrame,
  poolBatchKey,
  readSigningNumber,
} from '../../state/storage/index.ts'
import type { Certificate, Height, Statement, ValidatorIndex } from '../../core/types/index.ts'
import type { SimulatedDisk } from '../world/disk.ts'
import type { SimulatedRecordFile } from '../world/record-disk.ts'
import type { CheckContext, Frame } from './context.ts'

/** A node's state at the moment it sends a frame. */
export interface Sender {
  readonly number: number
  readonly validator: ValidatorIndex
  readonly disk: Pick<SimulatedDisk, 'isDurable' | 'lastWritten' | 'isDamaged'>
  readonly record: Pick<SimulatedRecordFile, 'includes'>
  /** The number of the last signature in its record. Undefined with a remote signer, where the node also sends
   *  signatures whose data another node has persisted (D5). */
  readonly recordNumber: number | undefined
}

export class DurabilityCheck {
  readonly #context: CheckContext
  /** Certificates that each node has forwarded since its last signature. */
  readonly #seen = new Map<number, Certificate[]>()
  #checkedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  onCrashed(node: number): void {
    this.#seen.delete(node)
  }

  /** Call when an honest node broadcasts a frame. */
  onSent(frame: Frame, sender: Sender): void {
    if (sender.recordNumber === undefined) return
    // In the synchronous model, a node forwards certificates before it acts on them.
    if (frame.kind === 'certificate' && this.#context.genesis.deltaMs === undefined) {
      const { certificate } = frame
      const seen = (this.#seen.get(sender.number) ?? []).filter(({ height }) => height >= certificate.height)
      this.#seen.set(sender.number, [...seen, certificate])
    }
    if (frame.kind !== 'vote' && frame.kind !== 'proposal' && frame.kind !== 'pool-commitment') return
    const { validator, height, signature } = signedOf(frame)
    if (validator !== sender.validator) return
    this.#checkedCount += 1
    const fault = faultOfRecord(signature, sender) ?? this.#faultOfData(frame, height, sender)
    if (fault === undefined) return
    const what = frame.kind === 'vote' ? frame.vote.kind : frame.kind
    this.#context.report('durability', `node ${sender.number} sends a ${what} of height ${height}, ${fault}`)
  }

  #faultOfData(statement: Statement, height: Height, { number, disk }: Sender): string | undefined {
    const isFinal = (at: Height) => disk.isDurable(heightKey('header', at))
    const has = (frame: HeightFrame) => disk.isDurable(keyOfFrame(frame))
    const seen = this.#seen.get(number) ?? []
    this.#seen.delete(number)
    const lost = seen.find(
      (each) => !isFinal(each.height) && !has({ kind: 'certificate', certificate: each }),
    )
    if (lost !== undefined) return `before persisting the ${lost.kind} of view ${lost.view}`
    if (isFinal(height)) return undefined
    if (statement.kind === 'pool-commitment') {
      const entry = statement.commitment.entries.find(
        ({ batchId }) => !disk.isDurable(poolBatchKey(batchId)) && !disk.isDurable(batchPositionKey(batchId)),
      )
      return entry && `before persisting batch ${entry.batchId.slice(0, 8)}`
    }
    if (statement.kind !== 'vote' || statement.vote.kind !== 'notarize') return undefined
    const isSaved = disk.isDurable(keyOfBlock(height, statement.vote.blockId))
    return isSaved ? undefined : 'before persisting the block'
  }
}

function faultOfRecord(signature: Uint8Array, { record, disk, recordNumber }: Sender): string | undefined {
  if (!record.includes(Buffer.from(signature).toString('base64'))) return 'which is not in its signing record'
  const noted = readSigningNumber({ get: (key) => disk.lastWritten(key) })
  // A damaged database refuses the write of that number, which stops the node.
  if (noted === recordNumber || disk.isDamaged) return undefined
  return `while its record ends at signature ${recordNumber}, but its database records ${noted}`
}

function signedOf(statement: Statement): {
  validator: ValidatorIndex
  height: Height
  signature: Uint8Array
} {
  if (statement.kind === 'proposal') return { ...statement.proposal, validator: statement.proposal.leader }
  return statement.kind === 'vote' ? statement.vote : statement.commitment
}
