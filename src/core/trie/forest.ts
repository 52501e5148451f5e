// The nodes above the tries of a forest (protocol §5, F3 and F4): a head per trie, joins over the closed tries, and
// the root. All use the original DISEQ's encoding, so its verifier accepts paths through them.

import { encodeForestBranch, encodeRoot, headKey } from './encoding.ts'
import type { Hasher } from './ports.ts'
import type { ProofStep } from './proof.ts'
import { rootToJson, type TrieTop } from './root.ts'

/** A head or a join. Immutable, so the forests of different heights share their nodes. */
export interface ForestNode extends TrieTop {
  readonly hash: Uint8Array
  readonly key: Uint8Array
  /** Number of heads below, or 1 for a head. */
  readonly tries: number
  /** Undefined for a head. */
  readonly children?: readonly [ForestNode, ForestNode]
}

/** The blocks whose data a trie holds. `last` is 0 while the trie is open. */
export interface TrieHeights {
  readonly first: number
  readonly last: number
}

export function createHead({ left, right }: TrieTop, { first, last }: TrieHeights, hash: Hasher): ForestNode {
  const key = headKey(first, last)
  return { key, left, right, hash: hash(encodeForestBranch(key, left, right)), tries: 1 }
}

/** Appends a head to the closed tries, which are joined in the shape of RFC 9162. */
export function appendHead(closed: ForestNode | undefined, head: ForestNode, hash: Hasher): ForestNode {
  if (closed === undefined) return head
  const { children, tries } = closed
  const isFull = (tries & (tries - 1)) === 0
  const [left, right] =
    isFull || children === undefined ? [closed, head] : [children[0], appendHead(children[1], head, hash)]
  const key = new Uint8Array()
  const sides = { left: left.hash, right: right.hash }
  const joinHash = hash(encodeForestBranch(key, left.hash, right.hash))
  return { key, ...sides, hash: joinHash, tries: tries + 1, children: [left, right] }
}

export function forestTop(closed: ForestNode, open: ForestNode, hash: Hasher): TrieTop {
  return { hash: hash(encodeRoot(closed.hash, open.hash)), left: closed.hash, right: open.hash }
}

/** The proof steps from the root down to a trie's head. @param index 0-based; the open trie is last. */
export function stepsToHead(closed: ForestNode, open: ForestNode, index: number, hash: Hasher): ProofStep[] {
  const steps: ProofStep[] = [[false, { Root: rootToJson(forestTop(closed, open, hash)) }]]
  let children: ForestNode['children'] = [closed, open]
  for (let rest = index; children !== undefined;) {
    const isRight: boolean = rest >= children[0].tries
    if (isRight) rest -= children[0].tries
    const node: ForestNode = children[isRight ? 1 : 0]
    steps.push([isRight, { Branch: { key: Array.from(node.key), ...rootToJson(node) } }])
    children = node.children
  }
  return steps
}
