// Slows the chain without leaving evidence (protocol V10). One behavior with parameters, so that a search can combine
// its tactics (slowness/search.ts). It sees whom the honest validators distrust, which a real attacker has to estimate.
import { encodeVoteBody, type Frame } from '../../core/codec/index.ts'
import type { Height, Proposal } from '../../core/types/index.ts'
import type { Behaviour, ByzantineTools, MakeBehaviour } from '../behaviour.ts'
import type { Tactics } from '../scenario.ts'
import type { Random } from '../world/random.ts'

/** Tactics that change nothing. */
export const timely: Tactics = {
  trustedDelayMs: 0,
  distrustedDelayMs: 0,
  timelyTurns: 0,
  shiftBlocks: 0,
  splits: 0,
  commitDelayMs: 0,
  victims: 0,
  voteDelayMs: 0,
  batchesTo: 0,
  unproposed: 0,
  replyDelayMs: 0,
  replyGrowth: 0,
  paddingBytes: 0,
  emptyReplies: 0,
  statusDelayMs: 0,
  falseRequests: 0,
}

/** Longer than any timeout. */
export const neverMs = 60_000

const late = (delayMs: number) => ({ trustedDelayMs: delayMs, distrustedDelayMs: delayMs })

/** The named behaviors. The first view's timeout is at least 400 ms by default, and the grace period is 20 ms. */
export const stallingTactics = {
  'late-proposer': (random) => late(random.within(250, 380)),
  relapser: (random) => ({ trustedDelayMs: random.pick([350, neverMs]) }),
  'turn-taker': (random) => ({ ...late(350), shiftBlocks: random.between(4, 12) }),
  'vote-splitter': (random) => ({ ...late(random.pick([0, 350])), splits: 1 }),
  'late-committer': (random) => ({ commitDelayMs: random.within(10, 20) }),
  framer: (random) => ({ victims: random.between(1, 3), voteDelayMs: neverMs, commitDelayMs: neverMs }),
} satisfies Record<string, (random: Random) => Partial<Tactics>>

export const stallers: Readonly<Record<string, MakeBehaviour>> = Object.fromEntries(
  Object.entries(stallingTactics).map(([name, draw]) => [
    name,
    (tools: ByzantineTools) => staller(tools, { ...timely, ...draw(tools.random) }),
  ]),
)

export function staller(tools: ByzantineTools, tactics: Tactics): Behaviour {
  const { self, coalition, others, replica, after, sendFrame } = tools
  const honest = others.filter((node) => !coalition.includes(node))
  /** Its latest turn as leader. */
  let turn = { height: 0, view: 0, count: 0, delayMs: 0, splits: 0 }

  const isOnShift = (height: Height) =>
    tactics.shiftBlocks === 0 ||
    coalition[Math.floor(height / tactics.shiftBlocks) % coalition.length] === self

  function beginTurn({ height, view }: Proposal): void {
    const isSlow = turn.count % (tactics.timelyTurns + 1) === 0 && isOnShift(height)
    const isTrusted = !tools.isDistrusted()
    const delayMs = isTrusted ? tactics.trustedDelayMs : tactics.distrustedDelayMs
    const slow = isSlow ? { delayMs, splits: tactics.splits } : { delayMs: 0, splits: 0 }
    turn = { height, view, count: turn.count + 1, ...slow }
    // A validator that gets the leader's nullify vote follows it (V4), and can no longer vote to finalize.
    const body = { kind: 'nullify' as const, height, view }
    for (const to of honest.slice(0, turn.splits)) {
      const vote = { ...body, validator: self, signature: tools.sign('nullify', encodeVoteBody(body)) }
      after(turn.delayMs, () => sendFrame(to, { kind: 'vote', vote }))
    }
  }

  /** Without victims it is late towards every leader. */
  function isTargeted(height: Height): boolean {
    const context = replica()?.core.context
    if (tactics.victims === 0) return true
    // The next height's leader is not known yet, so it delays what it sends to its victims instead.
    return context?.height === height && honest.slice(0, tactics.victims).includes(context.leaders[0] ?? self)
  }

  /** A finalize vote beside its nullify vote would be evidence, also inside a certificate. */
  const wouldConvict = ({ kind, height }: { kind: string; height: Height }) =>
    turn.splits > 0 && height === turn.height && (kind === 'finalize' || kind === 'finalization')

  function delayOf(frame: Frame, to: number): number {
    switch (frame.kind) {
      case 'proposal':
        if (frame.proposal.height !== turn.height || frame.proposal.view !== turn.view)
          beginTurn(frame.proposal)
        return turn.delayMs
      case 'pool-commitment': {
        const isLate = isTargeted(frame.commitment.height) || honest.slice(0, tactics.victims).includes(to)
        return isLate && honest.includes(to) ? tactics.commitDelayMs : 0
      }
      case 'vote':
      case 'certificate': {
        const signed = frame.kind === 'vote' ? frame.vote : frame.certificate
        if (wouldConvict(signed)) return neverMs
        return isTargeted(signed.height) ? tactics.voteDelayMs : 0
      }
      default:
        return 0
    }
  }

  return {
    onSend(frame, to) {
      const delayMs = delayOf(frame, to)
      if (delayMs === 0) return [frame]
      if (delayMs < neverMs) after(delayMs, () => sendFrame(to, frame))
      return []
    },
    // Gossip repair would deliver what it holds back. At startup the node needs it to begin signing.
    asks: (name) => name !== 'view' || (replica()?.head.state.height ?? 0) === 0,
    answerView: () => [],
  }
}
