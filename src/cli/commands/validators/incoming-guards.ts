// Compares the guards of incoming validators with those of the present ones. Each node enforces its own, so one validator
// without them opens the whole network.
import type { NodeStatus } from '../../../client/index.ts'
import { isClosedChain } from '../../../state/home/closed.ts'
import { incomingOf } from '../../../state/membership/difference.ts'
import type { RequestFile } from '../../../state/membership/files.ts'
import { nameText } from '../../../state/membership/names.ts'
import type { PeerId, Validator } from '../../../core/types/index.ts'
import type { OwnNode } from './own-node.ts'

type Guards = NonNullable<NodeStatus['guards']>

const lacks: Readonly<Record<keyof Guards, string>> = {
  permissioned: 'is not permissioned, so anybody could join through it',
  accounts: 'has no accounts, so anybody could read and write through it',
  closed: 'is not closed, so it may take anonymous writes',
}
const names = Object.keys(lacks) as (keyof Guards)[]

/** @param nodes the operator's node and its peers. */
export function incomingGuardWarnings(
  file: RequestFile,
  { set, status }: OwnNode,
  nodes: readonly Pick<NodeStatus, 'peerId' | 'guards'>[],
): string[] {
  const incoming = incomingOf(set, file.request).map(({ validator }) => validator)
  const seen = new Map(nodes.map(({ peerId, guards }) => [peerId, guards]))
  const present = set.validators.filter(({ power }) => power > 0)
  // On a closed chain, a node is closed unless told otherwise, so one that is out of sight needs no note.
  const doubtful = incoming.filter(({ peerId }) => seen.has(peerId) || !isClosedChain(status.chainId))
  return guardWarnings({ present, incoming: doubtful, seen })
}

/** @param seen what a node knows of its own guards and those of its peers. */
export function guardWarnings({
  present,
  incoming,
  seen,
}: {
  readonly present: readonly Pick<Validator, 'peerId'>[]
  readonly incoming: readonly Pick<Validator, 'peerId' | 'name'>[]
  readonly seen: ReadonlyMap<PeerId, Guards | undefined>
}): string[] {
  const usual = names.filter((guard) => present.some(({ peerId }) => seen.get(peerId)?.[guard] === true))
  return incoming.flatMap(({ peerId, name }) => {
    const who = `the node of ${name ? nameText(name) : peerId}`
    const guards = seen.get(peerId)
    if (guards === undefined && usual.length > 0)
      return `Note: this node cannot see whether ${who} has the others' guards (${usual.join(', ')}). "propose" checks that at a node that is connected to it.`
    return usual
      .filter((guard) => guards?.[guard] === false)
      .map(
        (guard) =>
          `Warning: unlike other validators, ${who} ${lacks[guard]}. Have its operator fix that first (docs/run/permissioned.md).`,
      )
  })
}
