// Colluding Byzantine validators in the synchronous model. They combine honest votes with their own into every possible
// certificate, and choose who gets each one and when, mostly near multiples of D, where a rule that waits too briefly
// breaks. They may send its votes one by one, before it or in its place. Their proposals are timed the same way, so a
// twin's two proposals reach different nodes at different times.
import { encodeVoteBody, type Frame } from '../../core/codec/index.ts'
import type {
  Certificate,
  CertificateSignature,
  Genesis,
  Height,
  ValidatorIndex,
  VoteBody,
} from '../../core/types/index.ts'
import type { ByzantineTools, MakeBehaviour } from '../behaviour.ts'
import { thresholdsOfModel } from '../checks/context.ts'

interface Tally {
  readonly body: VoteBody
  readonly signatures: Map<ValidatorIndex, Uint8Array>
}

type Policy = 'quick' | 'planned' | 'never'

/** Per frame kind, the probabilities of immediate and of delayed delivery; otherwise the frame is withheld. */
const policies: Readonly<Record<string, readonly [number, number]>> = {
  proposal: [0.5, 0.4],
  'pool-commitment': [0.6, 0.3],
  notarize: [0.3, 0.5],
  nullify: [0.25, 0.5],
  finalize: [0, 0.05],
}
const kindOf = { notarize: 'notarization', nullify: 'nullification', finalize: 'finalization' } as const

/** State shared by all colluding validators in a run. */
class Coalition {
  readonly members = new Map<ValidatorIndex, ByzantineTools>()
  readonly tallies = new Map<Height, Map<string, Tally>>()
  height: Height = 0

  note(body: VoteBody, validator: ValidatorIndex, signature: Uint8Array): void {
    if (body.height < this.height) return
    if (body.height > this.height) {
      this.height = body.height
      for (const height of this.tallies.keys()) if (height < this.height) this.tallies.delete(height)
    }
    const tallies = this.tallies.get(body.height) ?? new Map<string, Tally>()
    this.tallies.set(body.height, tallies)
    const key = `${body.kind}/${body.view}/${body.kind === 'nullify' ? '' : body.blockId}`
    const tally = tallies.get(key) ?? { body, signatures: new Map() }
    tallies.set(key, tally)
    if (!this.members.has(validator)) tally.signatures.set(validator, signature)
  }
}

const coalitions = new WeakMap<Genesis, Coalition>()

export const colluder: MakeBehaviour = (tools) => {
  const { self, genesis, random, others, sendFrame, after, elapsedMs } = tools
  const coalition = coalitions.get(genesis) ?? new Coalition()
  coalitions.set(genesis, coalition)
  coalition.members.set(self, tools)
  const deltaMs = genesis.deltaMs ?? 1_000
  const powers = genesis.validators.map(({ power }) => power)
  const { quorum, faulty } = thresholdsOfModel(powers, genesis.faultModel)
  const strong = Math.floor((powers.reduce((sum, power) => sum + power, 0) + faulty) / 2) + 1
  const powerOf = (signers: Iterable<ValidatorIndex>) =>
    [...signers].reduce((sum, validator) => sum + (powers[validator] ?? 0), 0)

  const chosenPolicies = new Map<string, Policy>()
  const planned = new Map<string, number>()
  let plannedHeight = 0
  const policyOf = (kind: string, to: number): Policy => {
    const key = `${kind}/${to}`
    const [quick, later] = policies[kind] ?? [1, 0]
    const draw = random.next()
    const policy =
      chosenPolicies.get(key) ?? (draw < quick ? 'quick' : draw < quick + later ? 'planned' : 'never')
    chosenPolicies.set(key, policy)
    // Occasionally pick a new policy.
    if (random.chance(0.02)) chosenPolicies.delete(key)
    return policy
  }
  const delayMs = () => Math.max(0, deltaMs * random.between(0, 4) + random.within(-0.1, 0.1) * deltaMs)
  const isDue = (key: string, kind: string, to: number): boolean => {
    const policy = policyOf(kind, to)
    if (policy === 'never') return false
    const dueMs = planned.get(key) ?? elapsedMs() + (policy === 'quick' ? 0 : delayMs())
    planned.set(key, dueMs)
    if (elapsedMs() < dueMs) return false
    planned.set(key, Number.POSITIVE_INFINITY)
    return true
  }

  /** A certificate with just enough signers for a quorum, or with all of them. */
  const certificateOf = ({ body, signatures }: Tally, hasAllSigners: boolean): Certificate | undefined => {
    const chosen = new Map<ValidatorIndex, Uint8Array>()
    const bytes = encodeVoteBody(body)
    for (const [validator, member] of coalition.members) chosen.set(validator, member.sign(body.kind, bytes))
    for (const [validator, signature] of random.shuffle([...signatures]))
      if (hasAllSigners || powerOf(chosen.keys()) < quorum) chosen.set(validator, signature)
    if (powerOf(chosen.keys()) < (hasAllSigners ? strong : quorum)) return undefined
    const signed: CertificateSignature[] = [...chosen]
      .sort(([a], [b]) => a - b)
      .map(([validator, signature]) => ({ validator, signature }))
    const base = { height: body.height, view: body.view, signatures: signed }
    return body.kind === 'nullify'
      ? { kind: 'nullification', ...base }
      : { kind: kindOf[body.kind], ...base, blockId: body.blockId }
  }

  const sendCertificates = (): void => {
    after(deltaMs / 8, sendCertificates)
    if (plannedHeight < coalition.height) planned.clear()
    plannedHeight = coalition.height
    // Only one of the colluders needs to send.
    if (coalition.members.keys().next().value !== self) return
    for (const [height, tallies] of coalition.tallies)
      for (const [key, tally] of tallies)
        for (const hasAllSigners of tally.body.kind === 'notarize' ? [false, true] : [false]) {
          const certificate = certificateOf(tally, hasAllSigners)
          if (certificate === undefined) continue
          const whole: Frame = { kind: 'certificate', certificate }
          const votes = certificate.signatures.map(
            (signed): Frame => ({ kind: 'vote', vote: { ...tally.body, ...signed } }),
          )
          for (const to of others)
            if (isDue(`${height}/${key}/${hasAllSigners}/${to}`, tally.body.kind, to))
              for (const frame of random.pick([[whole], votes, [...votes, whole]])) sendFrame(to, frame)
        }
  }
  after(deltaMs / 8, sendCertificates)

  const noteFrame = (frame: Frame): void => {
    if (frame.kind === 'vote') {
      const { validator, signature, ...body } = frame.vote
      coalition.note(body, validator, signature)
    }
  }
  return {
    onReceive: (frame) => {
      noteFrame(frame)
      return true
    },
    onSend: (frame, to) => {
      if (frame.kind === 'vote' || frame.kind === 'certificate') return []
      if (frame.kind !== 'proposal' && frame.kind !== 'pool-commitment') return [frame]
      const policy = policyOf(frame.kind, to)
      if (policy === 'planned') after(delayMs(), () => sendFrame(to, frame))
      return policy === 'quick' ? [frame] : []
    },
    asks: (kind) => kind !== 'view',
    answerView: () => [],
  }
}
