// The genuine frames that a forger has seen recently. Their signatures are its material, and other nodes have them in
// their caches.
import type { Frame } from '../../../core/codec/index.ts'
import type {
  Block,
  Certificate,
  CertificateSignature,
  PoolCommitment,
  Proposal,
} from '../../../core/types/index.ts'

const keptMax = 200

export class Stock {
  /** Oldest first, like all lists here. */
  readonly certificates: Certificate[] = []
  /** Signatures of every kind. */
  readonly signatures: CertificateSignature[] = []
  readonly blocks: Block[] = []
  proposal: Proposal | undefined
  commitment: PoolCommitment | undefined

  /** @returns whether the frame is a certificate that is new to the stock. */
  note(frame: Frame): boolean {
    switch (frame.kind) {
      case 'vote':
        keep(this.signatures, frame.vote)
        return false
      case 'pool-commitment':
        this.commitment = frame.commitment
        keep(this.signatures, frame.commitment)
        return false
      case 'proposal': {
        const { leader: validator, signature, block } = frame.proposal
        this.proposal = frame.proposal
        keep(this.signatures, { validator, signature })
        if (block !== undefined) keep(this.blocks, block)
        return false
      }
      case 'certificate': {
        const { kind, height, view } = frame.certificate
        if (
          this.certificates.some((each) => each.kind === kind && each.height === height && each.view === view)
        )
          return false
        keep(this.certificates, frame.certificate)
        return true
      }
      default:
        return false
    }
  }
}

function keep<T>(list: T[], item: T): void {
  if (list.push(item) > keptMax) list.shift()
}
