// Builds the tools of a Byzantine behavior for a run: access to its own node and keys, and links that carry arbitrary
// bytes.
import { encodeFrame } from '../core/codec/index.ts'
import { signingInput } from '../core/crypto/native/index.ts'
import type { PeerId } from '../core/types/index.ts'
import type { ByzantineTools } from './behaviour.ts'
import type { SimulatedNode } from './node.ts'
import type { Common } from './process.ts'
import type { Scenario } from './scenario.ts'
import { identityOf } from './schemes.ts'
import type { Links } from './world/links.ts'
import { Random } from './world/random.ts'

/** @param side 1 for the second of two twins, 0 otherwise. */
export function createByzantineTools(
  node: SimulatedNode,
  side: number,
  {
    scenario,
    common,
    links,
    nodes,
  }: { scenario: Scenario; common: Common; links: Links; nodes: readonly SimulatedNode[] },
): ByzantineTools {
  const { genesis, scheduler, schemes } = common
  let aliases = 0
  const send = (to: number, bytes: Uint8Array) => {
    if (node.isUp) links.send(node, to, bytes)
  }
  return {
    self: node.validator,
    side,
    genesis,
    elapsedMs: () => scheduler.nowMs,
    healMs: scenario.healMs,
    random: Random.stream(scenario.seed, `liar ${node.number}`),
    others: links.othersOf(node),
    coalition: scenario.byzantine.map((attacker) => attacker.node),
    isDistrusted: () =>
      nodes.some(
        ({ isByzantine, replica }) =>
          !isByzantine && replica?.distrustedLeaders.some(({ validator }) => validator === node.validator),
      ),
    replica: () => node.replica,
    nowMs: () => node.nowMs(),
    sign: (kind, bytes) => node.signAnything(kind, bytes),
    signAs: (validator, signed) =>
      schemes.secretsOf(identityOf(validator), 'voting').sign(signingInput(signed)),
    prove: (alpha) => schemes.secretsOf(identityOf(node.validator), 'node').prove(alpha),
    send,
    sendAnonymously: (to, bytes) => {
      const from = `alias ${aliases++} of node ${node.number}` as PeerId
      scheduler.after(0, () => void nodes[to]?.receive(bytes, { from, isDirect: false }))
    },
    sendFrame: (to, frame) => send(to, encodeFrame(frame)),
    sendRecord: (to, record) => {
      const peer = nodes[to]?.peerId
      if (node.isUp && peer !== undefined) links.referenceLinksOf(node).send(peer, record)
    },
    after: (delayMs, action) => {
      scheduler.after(delayMs, action)
    },
  }
}
