// The simulator's long-range adversary, for verifiers: a real chain and forgeries from a seed, with real signatures, and
// the proofs and HTTP responses that can be spliced together from them.
import { decodeHeader, genesisToJson } from '../../src/core/codec/index.ts'
import { sha256, verifySignature } from '../../src/core/crypto/native/index.ts'
import { goodSignatures } from '../../src/node/network/frames/verify.ts'
import { TrieProofs } from '../../src/node/process/proofs/trie-proofs.ts'
import { type CheckpointJson, checkpointType, proofTypes, trustGenesis } from '../../src/proofs/index.ts'
import * as make from '../../src/proofs/make.ts'
import { selectionOfName } from '../../src/proofs/selection.ts'
import {
  drawSnapshot,
  forgedHistory,
  type History,
  realHistory,
} from '../../src/simulation/former-keys/histories.ts'
import { Stage } from '../../src/simulation/former-keys/stage.ts'
import { genesisOf } from '../../src/simulation/genesis.ts'
import { realSchemes } from '../../src/simulation/schemes.ts'
import { Random } from '../../src/simulation/world/random.ts'
import { keyOf } from '../../src/core/trie/index.ts'
import type { Height, SequencedMessage, SetLink } from '../../src/core/types/index.ts'
import { scripted } from '../simulation/scripted.ts'
import { there } from './proven-chain.ts'
import { atOnce } from '../../src/util/steps.ts'

export const namespace = 'log'

/** Everything that a node of this history could send. */
async function materialOf({ node, blocks }: History) {
  const [store, { trie }] = [there(node.store), there(node.replica)]
  const read: (make.FinalHeader & { id: string; messages: SequencedMessage[] })[] = []
  for (const [height, { block, finalization }] of blocks)
    read.push({ ...block, finalization, messages: there(await store.readMessages(height)) })
  const finalHeader = async (height: Height) => read[height - 1]
  const trieProof = await new TrieProofs({ store, trie, sha256, finalHeader }).inclusion(
    keyOf(Buffer.from('real'), sha256),
  )
  return { blocks: read, links: await store.readSetLinks(0), trieProof }
}

export type Material = Awaited<ReturnType<typeof materialOf>>
export type Forgeries = Awaited<ReturnType<typeof forgeriesOf>>

const made = new Map<number, ReturnType<typeof historiesOf>>()

async function historiesOf(seed: number) {
  const scenario = scripted({ seed, powers: Array(1 + (seed % 3)).fill(1) })
  const genesis = genesisOf(scenario)
  const stage = new Stage({ ...scenario, genesis, schemes: realSchemes, good: goodSignatures() }, seed)
  return stage.play(async () => {
    const real = await realHistory(stage, [])
    const histories: History[] = [real]
    while (histories.length < 7) histories.push(await forgedHistory(stage, real))
    const all: Material[] = []
    for (const history of histories) all.push(await materialOf(history))
    return { genesis, real, all }
  })
}

export async function forgeriesOf(seed: number) {
  if (!made.has(seed)) made.set(seed, historiesOf(seed))
  const { genesis, real, all } = await there(made.get(seed))
  const random = Random.stream(seed, 'forged proofs')
  const genesisText = genesisToJson(genesis)
  const trust = trustGenesis(genesisText, { sha256, verifySignature })
  if (!trust.ok) throw new Error(trust.reason)
  const honest = there(all[0])
  const forks = all.map(({ blocks }) => blocks.findIndex(({ id }, at) => id !== honest.blocks[at]?.id) + 1)
  const checkpointAt = (at: Height): CheckpointJson => {
    const { height, blockId: id, from, set } = there(real.snapshots[at])
    const { time } = there(honest.blocks[height - 1]).header
    const bytes = Buffer.from(set.bytes).toString('base64')
    return { type: checkpointType, genesis: genesis.hash, height, id, time, from, set: bytes }
  }
  return {
    checkpointAt,
    seed,
    random,
    genesisText,
    trust: trust.value,
    honest,
    all,
    isReal: (height: Height, id: string) => honest.blocks[height - 1]?.id === id,
    /** A height at which something happens. */
    drawHeight: () => Math.max(1, drawSnapshot(real, random, forks).height),
    /** A true checkpoint after which former validators have no quorum. */
    drawAnchor(): CheckpointJson {
      const drawn = random.pick([0, random.pick(forks) - 1, drawSnapshot(real, random).height])
      return checkpointAt(Math.max(1, real.safeFrom, drawn))
    },
  }
}

/** One of the histories. Some end early, or continue with the blocks or links of another. */
export function drawMaterial({ random, all }: Forgeries): Material {
  const [first, second] = [random.pick(all), random.pick(all)]
  const splice = <T>(a: readonly T[], b: readonly T[], rate: number): T[] => {
    const at = random.between(0, a.length)
    return random.chance(rate) ? [...a.slice(0, at), ...random.pick([b.slice(at), []])] : [...a]
  }
  const blocks = splice(first.blocks, second.blocks, 0.2)
  return { ...first, blocks, links: splice(first.links, second.links, 0.6) }
}

/** A forgery that extends a real block, if there is one, without the links that would expose it. */
export function drawExtension(world: Forgeries, height: Height): Material {
  const { random, all, isReal } = world
  const extensions = all.filter(({ blocks }) => {
    const [parent, child] = blocks.slice(height - 1)
    return child !== undefined && isReal(height, there(parent).id) && !isReal(height + 1, child.id)
  })
  if (extensions.length === 0) return drawMaterial(world)
  const material = random.pick(extensions)
  const { validatorsHash } = there(material.blocks[height]).header
  const handover = material.blocks.findIndex(
    ({ header }) => header.validatorsHash === validatorsHash && header.nextValidatorsHash !== validatorsHash,
  )
  return { ...material, links: upTo(material, handover < 0 ? height : handover).links }
}

/** A history as it was at a height. */
export function upTo(material: Material, height: Height): Material {
  const links = material.links.filter((link) => heightOf(link) <= height)
  return { ...material, blocks: material.blocks.slice(0, height), links }
}

function heightOf({ header }: SetLink): Height {
  const decoded = decodeHeader(header)
  return decoded.ok ? decoded.value.height : 0
}

/** The proofs of each kind for up to `count` blocks; undefined where the history has none. */
export function proofsOf({ blocks, links, trieProof }: Material, from: Height, count: number) {
  const range = blocks.slice(from - 1, from - 1 + count)
  const [headers, block] = [range.map(({ header }) => header), range.at(-1)]
  const contents = range.map(({ messages }) =>
    make.singleStepOf(
      namespace,
      atOnce(
        make.makeBlockStep(
          selectionOfName(namespace),
          atOnce(make.blockTable(messages, [], sha256)),
          messages,
        ),
      ),
    ),
  )
  const later = links.filter((link) => heightOf(link) >= from)
  return {
    headers: block && make.makeHeaderChain(headers, block.finalization),
    namespace:
      block &&
      make.makeNamespaceProof(namespace, headers, block.finalization, contents as make.NamespaceBlockJson[]),
    finality:
      block?.messages[0] &&
      atOnce(make.makeFinalityProof({ block, messages: block.messages, index: 0, sha256 })),
    sets: later.length === 0 ? undefined : make.makeSetChain(later),
    trie: trieProof,
  }
}

/** Evidence that two histories have different final blocks at a height. */
export function forkOf(a: Material, b: Material, height: Height) {
  const [first, second] = [a, b]
    .map(({ blocks }) => blocks[height - 1])
    .map((block) => block && make.finalHeaderJson(block))
  return first && second && { type: proofTypes.fork, first, second }
}

/** A proof with the links of a history below a height. */
export function carrying<T extends object>(proof: T, material: Material, height: Height): T {
  const { links } = upTo(material, height - 1)
  return links.length === 0 ? proof : { ...proof, sets: make.makeSetChain(links).links }
}

/** The `fetch` of a client whose nodes answer each request from the history that their function returns. */
export function fetchOf(nodes: Readonly<Record<string, () => Material>>): typeof fetch {
  return async (input) => {
    const { origin, pathname, searchParams } = new URL(String(input))
    const number = (name: string) => Number(searchParams.get(name) ?? 1_000)
    const material = there(nodes[origin])()
    const proof = pathname.endsWith('/sets')
      ? proofsOf(material, number('after') + 1, 0).sets
      : proofsOf(material, number('from'), number('limit'))[
          pathname.endsWith('/headers') ? 'headers' : 'namespace'
        ]
    return Response.json(proof ?? { type: 'urn:diseq:problem:not-found' }, { status: proof ? 200 : 404 })
  }
}
