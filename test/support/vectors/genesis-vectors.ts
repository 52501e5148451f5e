// Genesis files that verifiers in other languages have to accept, with their hash, or to refuse, one for each rule of
// docs/reference/proofs.md. `node test/support/vectors/genesis-vectors.ts` writes test/vectors/genesis.json.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { trustGenesis } from '../../../src/proofs/index.ts'
import { type ProofVectors, vectorsPath } from './proof-vectors.ts'

export const genesisVectorsPath = fileURLToPath(new URL('../../vectors/genesis.json', import.meta.url))

export interface GenesisVector {
  readonly name: string
  readonly text: string
  /** Null for an invalid file. */
  readonly hash: string | null
}

type Fields = Record<string, unknown>
interface GenesisFile extends Fields {
  readonly limits: Fields
  readonly validators: [Fields, Fields, ...Fields[]]
}

export function makeGenesisVectors(): readonly GenesisVector[] {
  const { genesis } = JSON.parse(readFileSync(vectorsPath, 'utf8')) as ProofVectors
  const vectors: GenesisVector[] = []
  const add = (isValid: boolean, name: string, text: string): void => {
    const trust = trustGenesis(text)
    assert.equal(trust.ok, isValid, name)
    vectors.push({ name, text, hash: trust.ok ? trust.value.genesis.hash : null })
  }
  const changed = (change: (copy: GenesisFile) => void): string => {
    const copy = structuredClone(genesis) as GenesisFile
    change(copy)
    return JSON.stringify(copy)
  }
  const first = (fields: Fields) => changed(({ validators }) => void Object.assign(validators[0], fields))
  const limits = (fields: Fields) => changed((copy) => void Object.assign(copy.limits, fields))
  const top = (fields: Fields) => changed((copy) => void Object.assign(copy, fields))

  const text = JSON.stringify(genesis)
  add(true, 'plain', text)
  add(true, 'with blanks and a byte order mark', `\ufeff${JSON.stringify(genesis, null, 2)}\r\n`)
  add(true, 'with escapes', text.replace('"vectors"', '"\\u0076ectors"'))
  add(true, 'with a number as others write it', text.replace('"power":3', '"power":0.3e1'))
  add(true, 'with the greatest power', first({ power: 0xffff_ffff }))
  add(true, 'with a name of 64 bytes', first({ name: 'ß'.repeat(32) }))
  add(true, 'with an empty name', first({ name: '' }))
  add(true, 'in which validators crash and do not lie', top({ faultModel: 'crash' }))
  const synchronous = { faultModel: 'synchronous', deltaMs: 1_000 }
  add(true, 'of the synchronous model', top(synchronous))
  add(true, 'of the synchronous model with the shortest delay', top({ ...synchronous, deltaMs: 250 }))
  add(true, 'of the synchronous model with the longest delay', top({ ...synchronous, deltaMs: 60_000 }))
  const entries = (maxCommitmentEntries: number) =>
    changed((copy) => {
      Object.assign(copy, synchronous)
      Object.assign(copy.limits, { maxCommitmentEntries })
    })
  add(true, 'of the synchronous model with the greatest commitment', entries(1_600))
  add(true, 'with the least commitment', limits({ maxCommitmentEntries: 2 }))
  add(true, 'of protocol 3', top({ protocol: 3 }))
  add(true, 'of protocol 4', top({ protocol: 4 }))
  add(true, 'of protocol 3 in the synchronous model', top({ ...synchronous, protocol: 3 }))
  add(true, 'with the shortest eras', top({ protocol: 3, eraBlocks: 8_192 }))
  add(true, 'with the longest eras', top({ protocol: 3, eraBlocks: 2 ** 31 - 1 }))

  add(false, 'a field twice', text.replace('{', '{"chainId":"vectors",'))
  add(false, 'an unknown field', top({ more: 1 }))
  add(false, 'an unknown field of a validator', first({ more: 1 }))
  add(false, 'a limit that is missing', limits({ maxBlockBytes: undefined }))
  add(false, 'an unknown limit', limits({ more: 1 }))
  add(false, 'a chain id in capitals', top({ chainId: 'Vectors' }))
  add(false, 'an empty chain id', top({ chainId: '' }))
  add(false, 'a chain id of 33 characters', top({ chainId: 'a'.repeat(33) }))
  add(false, 'a time with a fraction', top({ time: 1.5 }))
  add(false, 'a time from 2^53 on', top({ time: 2 ** 53 }))
  add(false, 'an unknown fault model', top({ faultModel: 'partial' }))
  add(false, 'the synchronous model without a delay', top({ faultModel: 'synchronous' }))
  add(false, 'a delay in another model', top({ deltaMs: 1_000 }))
  add(false, 'a delay below the shortest', top({ ...synchronous, deltaMs: 249 }))
  add(false, 'a delay above the longest', top({ ...synchronous, deltaMs: 60_001 }))
  add(false, 'a commitment that the synchronous model does not hold', entries(1_601))
  for (const protocol of [1, 2, 5, '3', true, null])
    add(false, `protocol ${JSON.stringify(protocol)}`, top({ protocol }))
  for (const eraBlocks of [0, 8_191, 2 ** 31, null])
    add(false, `eraBlocks ${eraBlocks}`, top({ protocol: 3, eraBlocks }))
  add(false, 'eras without a protocol', top({ eraBlocks: 8_192 }))
  add(false, 'eras in the synchronous model', top({ ...synchronous, protocol: 3, eraBlocks: 8_192 }))
  add(false, 'a message that no batch can hold', limits({ maxMessageBytes: 524_288 }))
  add(false, 'a batch that no block can hold', limits({ maxBlockBytes: 524_287 }))
  add(false, 'a block above all bounds', limits({ maxBlockBytes: 3 * 1024 * 1024 + 1 }))
  add(false, 'one commitment entry', limits({ maxCommitmentEntries: 1 }))
  add(false, 'no validators', top({ validators: [] }))
  add(false, 'a power of 0', first({ power: 0 }))
  add(false, 'a power of 2^32', first({ power: 2 ** 32 }))
  add(false, 'a power as text', first({ power: '3' }))
  add(false, 'a name of 65 bytes', first({ name: `a${'ß'.repeat(32)}` }))
  add(
    false,
    'a key in capitals',
    text.replace(/[0-9a-f]{64}/, (key) => key.toUpperCase()),
  )
  add(false, 'a key of small order', first({ votingKey: `01${'00'.repeat(31)}` }))
  add(false, 'a key that is no point', first({ vrfKey: `02${'00'.repeat(31)}` }))
  add(false, 'the peer id of another node', first({ peerId: (genesis as GenesisFile).validators[1].peerId }))
  const twice = changed(({ validators: [one, two] }) => void Object.assign(two, { votingKey: one.votingKey }))
  add(false, 'two validators with one voting key', twice)
  add(false, 'a list', `[${text}]`)
  return vectors
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const about =
    'Written by test/support/vectors/genesis-vectors.ts; a hash of null says that the file is invalid.'
  writeFileSync(genesisVectorsPath, `${JSON.stringify({ about, vectors: makeGenesisVectors() }, null, 1)}\n`)
}
