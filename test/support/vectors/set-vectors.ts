// Known answers for verifiers in other languages, of a chain whose validators change: set chains, checkpoints, and proofs
// judged by the set of their height. `node test/support/vectors/set-vectors.ts` writes test/vectors/set-proofs.json.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import {
  type CheckpointJson,
  checkpointAt,
  proofTypes,
  type SetChainJson,
  type SetLinkJson,
  type Trust,
  trustCheckpoint,
  verifyHeaders,
  verifyProof,
  verifySets,
} from '../../../src/proofs/index.ts'
import { finalHeaderJson, receiptJson } from '../../../src/proofs/make.ts'
import type { Hash, Header, MessageId } from '../../../src/core/types/index.ts'
import { evidenceJson } from './evidence-json.ts'
import { HeaderChain } from '../chains/header-chain.ts'
import { type ProofVector, summaryOf } from './proof-vectors.ts'
import { assertProven, there } from '../proven-chain.ts'
import { notarizesOf, signReceipt, trustOf } from '../set-changes.ts'

export const setVectorsPath = fileURLToPath(new URL('../../vectors/set-proofs.json', import.meta.url))

/** The trust by which a vector is judged. */
export type Basis = 'genesis' | 'sets' | 'checkpoint'

export interface SetVectors {
  readonly about: string
  readonly genesis: unknown
  readonly genesisHash: string
  /** Read with genesis alone; the basis `sets`. */
  readonly sets: SetChainJson
  /** The basis `checkpoint`. */
  readonly checkpoint: CheckpointJson
  readonly vectors: readonly (ProofVector & { readonly basis: Basis })[]
}

/** Trust in each basis. */
export function trustsOf(
  trust: Trust,
  { sets, checkpoint }: Pick<SetVectors, 'sets' | 'checkpoint'>,
): Record<Basis, Trust> {
  const proven = verifySets({ trust, proof: sets })
  const believed = trustCheckpoint({ trust, checkpoint })
  assertProven(proven)
  assertProven(believed)
  return { genesis: trust, sets: proven.trust, checkpoint: believed.trust }
}

export function makeSetVectors(): SetVectors {
  // Validators 0 and 1 leave, 4 joins with more power; 2 is convicted meanwhile, which is a change of its own.
  const chain = new HeaderChain([2, 1, 1, 1])
  chain
    .add()
    .add({ powers: { 0: 0, 4: 2 } })
    .add()
    .add()
  chain
    .add({ convicted: [2] })
    .add()
    .add({ powers: { 1: 0, 5: 1 } })
  chain.add().add().add()
  const sets = chain.setChain()
  const trust = trustOf(chain.genesis)
  const known = verifySets({ trust, proof: sets })
  assertProven(known)
  const at = verifyHeaders({ trust: known.trust, proof: chain.headers(5, 6) })
  assertProven(at)
  const { height } = at.block.header
  const checkpoint = checkpointAt(known.trust, { height, id: at.block.id, time: at.block.time })
  const trusts = trustsOf(trust, { sets, checkpoint })

  const vectors: (ProofVector & { basis: Basis })[] = []
  const add = (basis: Basis, name: string, proof: unknown, valid: boolean) => {
    const verdict = verifyProof({ trust: trusts[basis], proof })
    assert.equal(verdict.ok, valid, `${name}: ${verdict.ok ? '' : verdict.reason}`)
    const outcome = verdict.ok ? { proves: summaryOf(verdict) } : { refusal: verdict.reason }
    vectors.push({ name, basis, proof, valid, ...outcome })
  }
  const accept = (basis: Basis, name: string, proof: unknown) => add(basis, name, proof, true)
  const refuse = (basis: Basis, name: string, proof: unknown) => add(basis, name, proof, false)

  accept('genesis', 'the whole set chain', sets)
  accept('checkpoint', 'the changes after a checkpoint', chain.setChain(height))
  const links = sets.links as readonly [SetLinkJson, SetLinkJson, SetLinkJson]
  const [first, second, third] = links
  const chainOf = (...some: object[]) => ({ type: proofTypes.sets, links: some })
  refuse('genesis', 'a set chain without its first link', chainOf(second, third))
  refuse('genesis', 'a set chain without a link in the middle', chainOf(first, third))
  refuse('genesis', 'a link twice', chainOf(first, first))
  refuse('sets', 'links of sets that have ended', sets)
  refuse('genesis', 'a set chain without links', chainOf())
  refuse('genesis', 'a set chain with an unknown field', { ...sets, more: 1 })
  refuse('genesis', 'a link with the set of another', chainOf({ ...first, set: second.set }))
  refuse('genesis', 'a header that changes nothing', chainOf({ ...first, ...chain.final(1) }))
  const { header } = there(chain.blocks[2])
  const signed = (changes: Partial<Header>, signers?: number[]) => {
    const forged = { ...header, ...changes }
    return finalHeaderJson({ header: forged, finalization: chain.finalize(forged, signers) })
  }
  refuse(
    'genesis',
    'a link signed by a validator of the next set',
    chainOf({ ...first, ...signed({}, [0, 1, 4]) }),
  )
  refuse('genesis', 'a link without a quorum', chainOf({ ...first, ...signed({}, [1, 2, 3]) }))
  const bytes = Buffer.from(first.set, 'base64')
  const withBytes = (name: string, edit: (copy: Buffer) => Buffer | undefined, isValid = false) => {
    const copy = Buffer.from(bytes)
    const set = edit(copy) ?? copy
    const nextValidatorsHash = Buffer.from(trust.sha256(set)).toString('hex') as Hash
    add('genesis', name, chainOf({ ...signed({ nextValidatorsHash }), set: set.toString('base64') }), isValid)
  }
  withBytes('a set with a byte too many', (copy) => Buffer.concat([copy, Buffer.of(0)]))
  withBytes('a set cut short', (copy) => copy.subarray(0, -1))
  withBytes('a set of another label', (copy) => void copy.write('x', 1))
  withBytes('a set of a newer protocol', (copy) => void copy.writeUInt16BE(0xffff, 12))
  withBytes('a set with the number of genesis', (copy) => void copy.writeUInt32BE(0, 14))
  const planEras = (copy: Buffer) => {
    copy.writeUInt16BE(2, 12)
    copy.writeUInt32BE(9_003, 22)
    copy.writeUInt32BE(9_000, 26)
    return undefined
  }
  withBytes('a set with eras', planEras, true)
  withBytes('a set with eras that never begin', (copy) => void copy.writeUInt32BE(9_000, 26))
  withBytes('a set with a limit out of bounds', (copy) => void copy.writeUInt32BE(0, 38))
  withBytes('a set with nobody in it', (copy) => Buffer.concat([copy.subarray(0, 54), Buffer.alloc(4)]))
  withBytes('a set with a key twice', (copy) => {
    // Each entry has a name of 8 characters, three keys and a power.
    copy.copy(copy, 56 + 9, 56 + 109 + 9, 56 + 109 + 41)
    return undefined
  })
  withBytes('a set with a convicted validator beyond the roll', (copy) =>
    Buffer.concat([copy.subarray(0, -2), Buffer.of(0, 1, 0, 5)]),
  )

  for (const block of [3, 4, 5, 6, 7, 9, 10])
    accept('sets', `the message of block ${block}`, chain.message(block))
  accept('genesis', 'the last block of genesis and its validators', chain.message(3))
  refuse('genesis', 'a block of a set that is not known yet', chain.message(4))
  accept('checkpoint', 'a block after the checkpoint', chain.message(7))
  refuse('checkpoint', 'a block of a set before the checkpoint', chain.message(3))
  accept('sets', 'headers across every change', chain.headers(1, 10))
  refuse('genesis', 'headers across a change that is not known', chain.headers(2, 4))
  const late = there(chain.blocks[9]).header
  const stolen = { ...late, validatorsHash: chain.genesis.validatorsHash }
  const withOldKeys = finalHeaderJson({ header: stolen, finalization: chain.finalize(stolen, [0, 1, 2, 3]) })
  refuse('sets', 'a block by the keys of genesis after their time', { ...chain.message(10), ...withOldKeys })
  const byOutgoing = finalHeaderJson({ header: late, finalization: chain.finalize(late, [0, 2, 3, 4, 5]) })
  refuse('sets', 'a finalization with one signer who has left', { ...chain.message(10), ...byOutgoing })
  accept('sets', 'evidence against who has left', evidenceJson(notarizesOf(0, chain.genesis.hash)))
  const later = evidenceJson(notarizesOf(4, chain.genesis.hash))
  accept('sets', 'evidence against who came later', later)
  refuse('genesis', 'evidence against a validator that is not known yet', later)
  const body = { time: 5, finalHeight: 9, ids: ['ab'.repeat(32) as MessageId] }
  const { node, signature } = signReceipt(4, chain.genesis.hash, body)
  accept('sets', 'a receipt of the node of who came later', receiptJson(body, node, signature))

  const carrying = (proof: object, ...some: object[]) => ({ ...proof, sets: some })
  const whole = carrying(chain.message(10), ...links)
  for (const basis of ['genesis', 'sets', 'checkpoint'] as const)
    accept(basis, `a proof that carries its sets, by ${basis}`, whole)
  accept('genesis', 'a proof with the one link that it needs', carrying(chain.message(4), first))
  accept('genesis', 'headers across every change that carry it', carrying(chain.headers(1, 10), ...links))
  accept('genesis', 'evidence that carries the set of the accused', carrying(later, first))
  refuse('genesis', 'a proof that carries no link', carrying(chain.message(3)))
  refuse('genesis', 'a proof without its first link', carrying(whole, second, third))
  refuse('genesis', 'a proof without its last link', carrying(whole, first, second))
  refuse('genesis', 'a proof with its links out of order', carrying(whole, second, first, third))
  refuse('genesis', 'a proof with a link twice', carrying(whole, first, first, second, third))
  refuse('genesis', 'a set chain that carries links', carrying(chainOf(second, third), first))
  refuse('genesis', 'a proof by the keys of genesis that carries their end', { ...whole, ...withOldKeys })
  refuse(
    'checkpoint',
    'a proof before the checkpoint that carries its sets',
    carrying(chain.message(4), first),
  )
  // The forgers name themselves as the next set, in a link that only they sign.
  const usurpers = { header: there(chain.blocks[0]).header, next: chain.setAt(10) }
  const coup = { ...usurpers.header, nextValidatorsHash: usurpers.next.hash }
  const set = Buffer.from(usurpers.next.bytes).toString('base64')
  const coupBy = (signers: number[]) => ({
    ...finalHeaderJson({ header: coup, finalization: chain.finalize(coup, signers) }),
    set,
  })
  refuse('genesis', 'a proof with a link that its own set signed', carrying(whole, coupBy([2, 3, 4, 5])))
  refuse('genesis', 'a proof with a link that a minority signed', carrying(whole, coupBy([2, 3])))
  const rewritten = { ...there(chain.blocks[1]).header, validatorsHash: usurpers.next.hash }
  const rival = finalHeaderJson({ header: rewritten, finalization: chain.finalize(rewritten, [2, 3, 4, 5]) })
  refuse(
    'sets',
    'a proof whose link rewrites a known set',
    carrying({ ...chain.message(2), ...rival }, coupBy([0, 1, 2, 3])),
  )
  return {
    about:
      'Written by test/support/vectors/set-vectors.ts; docs/reference/proofs.md says what a verifier checks.',
    genesis: chain.genesisJson,
    genesisHash: chain.genesis.hash,
    sets,
    checkpoint,
    vectors,
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(setVectorsPath, `${JSON.stringify(makeSetVectors(), null, 1)}\n`)
}
