// Votes only when its vote alone would complete a quorum, regardless of its earlier votes. In a view that it leads, it
// first gets a few nodes to nullify, too few to force the rest, and lets the others finalize. The view then has
// neither a finalization nor a nullification, so the network can only continue from the notarization that this vote
// completed. After a restart, which it treats as a network-wide power failure, it withholds that vote, leaving the
// others to rely on what they persisted.
import { encodeVoteBody, type Frame } from '../../core/codec/index.ts'
import { leaderOf } from '../../core/consensus/index.ts'
import type { ValidatorIndex, VoteBody } from '../../core/types/index.ts'
import type { MakeBehaviour } from '../behaviour.ts'
import { thresholdsOfModel } from '../checks/context.ts'

export const voteCompleter: MakeBehaviour = ({
  self,
  side,
  genesis,
  random,
  sign,
  others,
  sendFrame,
  replica,
}) => {
  const powers = genesis.validators.map(({ power }) => power)
  const { quorum, faulty } = thresholdsOfModel(powers, genesis.faultModel)
  const ownPower = powers[self] ?? 0
  /** Who cast each vote at the current height. */
  const voters = new Map<string, Set<ValidatorIndex>>()
  let height = 0
  let deniedHeight = 0
  let process = replica()

  const sendVote = (body: VoteBody, to: readonly number[]): void => {
    const vote = { ...body, validator: self, signature: sign(body.kind, encodeVoteBody(body)) }
    for (const each of to) sendFrame(each, { kind: 'vote', vote })
  }
  const powerOf = (names: Iterable<ValidatorIndex>) =>
    [...names].reduce((sum, validator) => sum + (powers[validator] ?? 0), 0)
  const votersOf = (body: VoteBody): Set<ValidatorIndex> => {
    const key = `${body.kind}/${body.view}/${body.kind === 'nullify' ? '' : body.blockId}`
    const known = voters.get(key) ?? new Set()
    voters.set(key, known)
    return known
  }
  const lacksOwnOnly = (known: Iterable<ValidatorIndex>) => {
    const lacking = quorum - powerOf(known)
    return lacking > 0 && lacking <= ownPower
  }
  /** The most nodes that can nullify without forcing the rest to. */
  const few = (): number[] => {
    const chosen: number[] = []
    for (const each of random.shuffle(others.filter((other) => other < powers.length)))
      if (powerOf([...chosen, each]) <= faulty) chosen.push(each)
    return chosen
  }
  const isLedBySelf = (view: number) => {
    const core = replica()?.core
    return (
      core !== undefined && core.context.height === height && leaderOf(core.context.leaders, view) === self
    )
  }
  /** Its notarize votes in its own views, withheld until those few have nullified. */
  const held = new Map<number, VoteBody>()

  const onVote = (body: VoteBody, known: Set<ValidatorIndex>): void => {
    const { view } = body
    if (body.kind === 'notarize' && isLedBySelf(view) && lacksOwnOnly(known)) {
      if (!held.has(view)) sendVote({ kind: 'nullify', height, view }, few())
      held.set(view, body)
      return
    }
    const waiting = held.get(view)
    if (body.kind === 'nullify' && waiting !== undefined) {
      if (powerOf(known) <= faulty) sendVote(waiting, others)
      return
    }
    if (lacksOwnOnly(known)) sendVote(body, [...known])
  }

  return {
    onReceive: (frame: Frame) => {
      const own = replica()
      if (own !== process && process !== undefined) deniedHeight = height
      process = own
      if (frame.kind !== 'vote' || frame.vote.validator === self) return true
      const { validator, signature: _, ...body } = frame.vote
      if (body.height < height || body.height <= deniedHeight) return true
      if (body.height > height) {
        voters.clear()
        held.clear()
      }
      height = body.height
      const known = votersOf(body)
      known.add(validator)
      onVote(body, known)
      return true
    },
    onSend: (frame) => {
      if (frame.kind === 'vote' || frame.kind === 'certificate') return []
      // A second commitment, from its twin, would get it convicted before it ever led a view.
      return frame.kind === 'pool-commitment' && side === 1 ? [] : [frame]
    },
    asks: (kind) => kind !== 'view',
    answerView: () => [],
  }
}
