// Known answers for verifiers of span proofs. The prover and the expected results are independent of the verifiers.
// `node test/support/vectors/span-vectors.ts` writes test/vectors/span-proofs.json.
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Refusal } from '../../../src/proofs/index.ts'
import type { Hash } from '../../../src/core/types/index.ts'
import { SpanChain, type SpanChainOptions } from '../chains/span-chain.ts'
import type { Basis } from './set-vectors.ts'

export const spanVectorsPath = fileURLToPath(new URL('../../vectors/span-proofs.json', import.meta.url))

/** UTF-8 sorts these two the other way round than UTF-16. */
const [low, high] = ['\uff5e', '\u{1f600}']
const logged = [3, 16, 20, 21, 37, 40, 41, 256, 260, 261, 270, 300, 511, 512, 600]

/** Protocol 4 starts at block 6, and other validators take over at block 41. The checkpoint is block 300. */
export const spanHistory: SpanChainOptions = {
  length: 640,
  sets: { 6: [1, 1], 41: [0, 0, 1] },
  namesAt: (height) => [
    ...(height % 97 === 0 ? ['a', low, high] : []),
    ...(logged.includes(height) ? ['log'] : []),
    ...(height === 260 ? ['z', 'log'] : []),
  ],
}

/** The same history with one entry less, as any quorum's keys can sign it. */
export function without(hidden: number): SpanChainOptions {
  return { ...spanHistory, namesAt: (height) => (height === hidden ? [] : spanHistory.namesAt(height)) }
}

type Proof = ReturnType<SpanChain['prove']>
// biome-ignore lint/suspicious/noExplicitAny: the edits leave the format on purpose.
type Edit = (jump: any, proof: Proof) => unknown

export function makeSpanVectors() {
  const real = new SpanChain(spanHistory)
  const vectors: {
    name: string
    basis: Basis
    proof: object
    valid: boolean
    proves?: object
    refusal?: Refusal
  }[] = []
  const accept = (name: string, range: [string, number, number], basis: Basis = 'sets', chain = real) => {
    const [, from, to] = range
    const proof = { ...chain.prove(...range), ...(basis === 'genesis' && { sets: chain.links() }) }
    const untied = basis === 'checkpoint' && to < 300 ? { isUntied: true } : {}
    vectors.push({
      name,
      basis,
      proof,
      valid: true,
      proves: { from, to, ...untied, blocks: chain.contents(...range) },
    })
  }
  const refuse = (name: string, refusal: Refusal, proof: object, basis: Basis = 'sets') =>
    void vectors.push({ name, basis, proof, valid: false, refusal })

  accept('from before protocol 4 across both changes of set, with its links', ['log', 1, 640], 'genesis')
  accept('one block, which closes two levels', ['log', 512, 512])
  accept('an empty table', ['log', 48, 64])
  for (const name of ['0', 'b', low, '\uffff', high, '\u{1f601}'])
    accept(`the namespace ${name}`, [name, 256, 512])
  accept('a jump to the block before the checkpoint', ['log', 272, 288], 'checkpoint')
  accept('ordinary steps to the checkpoint', ['log', 288, 300], 'checkpoint')
  accept('a jump after the checkpoint', ['log', 301, 320], 'checkpoint')
  for (const count of [16_384, 16_385]) {
    const flood = Array.from({ length: count - 1 }, (_, at) => `flood ${at}`)
    const namesAt = (height: number) => (height === 49 ? ['log', ...flood] : spanHistory.namesAt(height))
    const chain = new SpanChain({ ...spanHistory, length: 64, namesAt })
    accept(`a span with ${count} namespaces`, ['log', 48, 64], 'sets', chain)
  }
  addEdits(real, refuse)

  const forged = new SpanChain(without(270))
  const [realJump, forgedJump] = [real.prove('log', 256, 512), forged.prove('log', 256, 512)]
  refuse("another branch's summary", 'other-summary', { ...realJump, blocks: forgedJump.blocks })
  const former = new SpanChain(without(20))
  const [early, hiding] = [real.prove('log', 32, 40), former.prove('log', 16, 32)]
  const spliced = {
    headers: [hiding.headers[0], ...early.headers],
    blocks: [hiding.blocks[0], ...early.blocks],
  }
  refuse("former validators' jump that ends at a real header", 'other-summary', { ...early, ...spliced })
  const staying = new SpanChain({ ...without(37), sets: { 6: [1, 1] } })
  refuse("former validators' jump past their term", 'other-validators', staying.prove('log', 32, 48))
  const rewriting = new SpanChain({ ...without(37), ignoresPeriods: true })
  refuse("a summary of an earlier set's blocks", 'skips-set', rewriting.prove('log', 32, 48))
  refuse('a jump over the checkpoint', 'skips-trusted', realJump, 'checkpoint')
  refuse('a forged jump over the checkpoint', 'skips-trusted', forgedJump, 'checkpoint')
  refuse(
    'a forged jump that leads to the checkpoint',
    'not-after-trusted',
    forged.prove('log', 256, 300),
    'checkpoint',
  )
  const signed = (name: string, refusal: Refusal, faults: Partial<SpanChainOptions>) =>
    refuse(name, refusal, new SpanChain({ ...spanHistory, length: 272, ...faults }).prove('log', 256, 272))
  const claiming = (at: number, claim: object): Partial<SpanChainOptions> => ({
    claimOf: (block) => (block.height === at ? { ...block, ...claim } : block),
  })
  signed('a signed entry below the jump', 'out-of-order', claiming(256, { height: 255 }))
  signed("a signed entry at the next header's height", 'out-of-order', claiming(270, { height: 272 }))
  signed('signed entries at one height', 'out-of-order', claiming(261, { height: 260 }))
  signed('a signed entry from before the jump', 'out-of-order', claiming(256, { time: 13_799 }))
  signed(
    "a signed entry with another time than its header's",
    'out-of-order',
    claiming(256, { time: 13_807 }),
  )
  signed("a signed later entry at the jump's time", 'out-of-order', {
    ...without(256),
    ...claiming(260, { time: 13_800 }),
  })
  signed("a signed entry at the next header's time", 'out-of-order', claiming(270, { time: 14_600 }))
  const changing = (at: number, change: object) => ({
    changeOf: (height: number) => (height === at ? change : undefined),
  })
  signed(
    "a jump from a set's last header",
    'skips-set',
    changing(256, { nextValidatorsHash: 'ab'.repeat(32) as Hash }),
  )
  signed('a jump back in time', 'time-goes-back', changing(272, { time: 13_800 }))
  return {
    about:
      'Written by test/support/vectors/span-vectors.ts; docs/reference/proofs.md says what a verifier checks.',
    genesis: JSON.parse(real.genesisText),
    genesisHash: real.genesis.hash,
    sets: { type: 'diseq/1/set-chain', links: real.links() },
    checkpoint: real.checkpoint(300),
    vectors,
  }
}

/** Edits a jump whose entries are [[256, 260, 261, 270], 300, 511]. */
function addEdits(real: SpanChain, refuse: (name: string, refusal: Refusal, proof: object) => void): void {
  const nest = (value: unknown, depth: number): unknown =>
    depth === 0 ? value : [nest(value, depth - 1), value]
  const absent = real.prove('b', 256, 512).blocks[0]
  const edits: [string, Refusal, Edit][] = [
    ['an omitted entry', 'not-in-namespaces', (jump) => jump.entries[0].splice(1, 1)],
    ['an omitted last entry', 'not-in-namespaces', (jump) => jump.entries.pop()],
    ['an omitted message', 'not-in-namespaces', (jump) => jump.entries[0][1].messages.pop()],
    ['an entry moved to another height', 'not-in-namespaces', (jump) => jump.entries[1].height++],
    ['an entry moved to another time', 'not-in-namespaces', (jump) => jump.entries[1].time++],
    ['a message moved to another index', 'not-in-namespaces', (jump) => jump.entries[1].messages[0].index++],
    ['reordered entries', 'out-of-order', (jump) => jump.entries.reverse()],
    ['reordered messages', 'out-of-order', (jump) => jump.entries[0][1].messages.reverse()],
    ['an entry twice', 'out-of-order', (jump) => jump.entries.push(jump.entries[2])],
    ['entries grouped otherwise', 'not-in-namespaces', (jump) => jump.entries.push(jump.entries.splice(1))],
    ['an entry without messages', 'malformed', (jump) => jump.entries[1].messages.pop()],
    ['a list of one entry', 'malformed', (jump) => jump.entries.push([jump.entries.pop()])],
    ['a list of 17 entries', 'malformed', (jump) => jump.entries.push(...Array(14).fill(jump.entries[2]))],
    ['lists five deep', 'out-of-order', (jump) => jump.entries.push(nest(jump.entries[2], 4))],
    ['lists six deep', 'malformed', (jump) => jump.entries.push(nest(jump.entries[2], 5))],
    ['entries and neighbours', 'malformed', (jump) => Object.assign(jump, { neighbours: [] })],
    ["another name's absence", 'not-between', (_, proof) => proof.blocks.splice(0, 1, absent ?? {})],
    ['a summary of another level', 'other-summary', (jump) => jump.summary.level--],
    ['a summary of level 0', 'malformed', (jump) => Object.assign(jump.summary, { level: 0 })],
    ['a summary of level 6', 'malformed', (jump) => Object.assign(jump.summary, { level: 6 })],
    ['a table of another size', 'other-summary', (jump) => jump.summary.size++],
    [
      'a jump from another header',
      'other-summary',
      (_, proof) => proof.headers.splice(0, 1, real.final(255).header),
    ],
    ['a jump backwards', 'broken-link', (_, proof) => proof.headers.reverse()],
    ['a jump as the last entry', 'malformed', (jump, proof) => proof.blocks.splice(1, 1, jump)],
    [
      'a gap without a jump',
      'broken-link',
      (_, proof) => proof.blocks.splice(0, 1, ...real.prove('log', 256, 256).blocks),
    ],
    [
      "another block's finalization",
      'other-height',
      (_, proof) => Object.assign(proof, { finalization: real.final(256).finalization }),
    ],
    [
      'a namespace proof with a jump',
      'other-type',
      (_, proof) => Object.assign(proof, { type: 'diseq/1/namespace-proof' }),
    ],
  ]
  for (const [name, refusal, edit] of edits) {
    const proof = real.prove('log', 256, 512)
    edit(proof.blocks[0], proof)
    refuse(name, refusal, proof)
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(spanVectorsPath, `${JSON.stringify(makeSpanVectors(), null, 1)}\n`)
}
