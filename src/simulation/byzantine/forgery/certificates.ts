// The ways to turn a genuine certificate into an invalid one. Each differs from a valid certificate in one respect, so
// that a node which omits that one check accepts it.
import { encodeCertificate, encodeVoteBody } from '../../../core/codec/index.ts'
import { sha256Hex } from '../../../core/crypto/native/index.ts'
import type { BlockId, Certificate, CertificateSignature, VoteBody } from '../../../core/types/index.ts'
import { equalBytes } from '../../../util/bytes.ts'
import type { ByzantineTools } from '../../behaviour.ts'
import { thresholdsOfModel } from '../../checks/context.ts'
import type { Stock } from './stock.ts'

export interface Workshop extends ByzantineTools {
  readonly stock: Stock
}

type Signatures = readonly CertificateSignature[]

export const otherChain = sha256Hex(Buffer.from('another chain'))

/** Other signatures for the same statement. */
const signatureForgeries: Record<string, (genuine: Certificate, workshop: Workshop) => Signatures> = {
  'too few signers': belowQuorum,
  'its own signature alone': (genuine, workshop) => [ownSignature(genuine, workshop)],
  'a repeated signer': (genuine, workshop) => {
    const few = belowQuorum(genuine, workshop)
    const repeated = few[0] ?? ownSignature(genuine, workshop)
    return [...genuine.signatures.map(() => repeated), ...few]
  },
  'signers of another validator set': (genuine, workshop) => {
    const powers = powersAt(genuine, workshop)
    const formerOrFuture = [...powers, 0].flatMap((power, validator) => (power === 0 ? validator : []))
    const body = voteOf(genuine)
    const signed = { kind: body.kind, bytes: encodeVoteBody(body), genesisHash: workshop.genesis.hash }
    const outsiders = formerOrFuture.map((validator) => ({
      validator,
      signature: workshop.signAs(validator, signed),
    }))
    const members = workshop.random.chance(0.5) ? genuine.signatures : belowQuorum(genuine, workshop)
    return ascending([...members, ...outsiders])
  },
  'signatures of another chain': (genuine, { signAs }) => {
    const body = voteOf(genuine)
    const signed = { kind: body.kind, bytes: encodeVoteBody(body), genesisHash: otherChain }
    return genuine.signatures.map(({ validator }) => ({ validator, signature: signAs(validator, signed) }))
  },
  'one bad signature': ({ signatures }, { random }) => {
    const bad = random.pick(signatures)
    return signatures.map((each) => (each === bad ? { ...each, signature: random.bytes(64) } : each))
  },
  'a bad signature beyond a quorum': (genuine, workshop) => {
    const absent = powersAt(genuine, workshop).findLastIndex(
      (power, at) => power > 0 && genuine.signatures.every(({ validator }) => validator !== at),
    )
    const extra = absent === -1 ? [] : [{ validator: absent, signature: workshop.random.bytes(64) }]
    return ascending([...genuine.signatures, ...extra])
  },
  'one signature under every name': ({ signatures }, { random }) => {
    const { signature } = random.pick(signatures)
    return signatures.map(({ validator }) => ({ validator, signature }))
  },
  'one signature of another statement': ({ signatures }, { random, stock }) => {
    const spliced = random.pick(signatures)
    const others = stock.signatures.filter(({ validator }) => validator === spliced.validator).slice(-4)
    const { signature } = random.pick(others.length > 0 ? others : [spliced])
    return signatures.map((each) => (each === spliced ? { ...each, signature } : each))
  },
  'the signatures of the previous certificate': (genuine, { stock }) => {
    const { height, view, kind } = genuine
    const other = stock.certificates.findLast(
      (each) => each.height <= height && (each.height < height || each.view !== view || each.kind !== kind),
    )
    return (other ?? genuine).signatures
  },
}

/** The same signatures for another statement. */
const statementForgeries: Record<string, (genuine: Certificate, workshop: Workshop) => Certificate> = {
  'another kind': (genuine, workshop) => {
    const { height, view, signatures } = genuine
    const kinds = (['notarization', 'nullification', 'finalization'] as const).filter(
      (kind) => kind !== genuine.kind,
    )
    const kind = workshop.random.pick(kinds)
    if (kind === 'nullification') return { kind, height, view, signatures }
    const blockId = genuine.kind === 'nullification' ? someBlockId(workshop) : genuine.blockId
    return { kind, height, view, blockId, signatures }
  },
  'another view': (genuine, { random }) => ({
    ...genuine,
    view: genuine.view + random.pick([1, 1, 64, 256]),
  }),
  'another height': (genuine) => ({ ...genuine, height: genuine.height + 1 }),
  'another block': (genuine, workshop) =>
    genuine.kind === 'nullification' ? genuine : { ...genuine, blockId: someBlockId(workshop) },
}

const forgeries = [
  ...Object.values(statementForgeries),
  ...Object.values(signatureForgeries).map((forge) => (genuine: Certificate, workshop: Workshop) => ({
    ...genuine,
    signatures: forge(genuine, workshop),
  })),
]

/** An invalid certificate; undefined if the way that was drawn does not apply to this one. */
export function forgedCertificate(genuine: Certificate, workshop: Workshop): Certificate | undefined {
  if (workshop.replica()?.sets.at(genuine.height) === undefined) return undefined
  const forged = workshop.random.pick(forgeries)(genuine, workshop)
  return equalBytes(encodeCertificate(forged), encodeCertificate(genuine)) ? undefined : forged
}

/** The vote that each signer of a certificate is said to have signed. */
export function voteOf(certificate: Certificate): VoteBody {
  const { height, view } = certificate
  if (certificate.kind === 'nullification') return { kind: 'nullify', height, view }
  const kind = certificate.kind === 'notarization' ? 'notarize' : 'finalize'
  return { kind, height, view, blockId: certificate.blockId }
}

export function someBlockId({ random }: Workshop): BlockId {
  return sha256Hex(random.bytes(8)) as string as BlockId
}

/** As many of the signatures as stay below a quorum. */
function belowQuorum(genuine: Certificate, workshop: Workshop): Signatures {
  const powers = powersAt(genuine, workshop)
  let { quorum: lacking } = thresholdsOfModel(powers, workshop.genesis.faultModel)
  const chosen = workshop.random.shuffle(genuine.signatures).filter(({ validator }) => {
    const power = powers[validator] ?? 0
    if (power >= lacking) return false
    lacking -= power
    return true
  })
  return ascending(chosen)
}

function ownSignature(certificate: Certificate, { self, sign }: Workshop): CertificateSignature {
  const body = voteOf(certificate)
  return { validator: self, signature: sign(body.kind, encodeVoteBody(body)) }
}

function powersAt({ height }: Certificate, { replica }: Workshop): readonly number[] {
  return replica()?.sets.at(height)?.powers ?? []
}

function ascending(signatures: Signatures): Signatures {
  return signatures.toSorted((a, b) => a.validator - b.validator)
}
