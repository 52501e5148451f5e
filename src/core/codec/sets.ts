// Canonical encoding of validator sets (protocol §3.8), which headers reference by hash. The genesis set is a plain
// validator list; every later set starts with a label, so the two encodings cannot collide.
import type {
  Genesis,
  Hash,
  ProtocolLimits,
  PublicKey,
  SetPlan,
  Validator,
  ValidatorIndex,
  ValidatorSet,
  VrfPublicKey,
} from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import {
  requireDistinctKeys,
  encodeValidators,
  limitNames,
  newerProtocol,
  peerIdOf,
  readLimits,
} from './genesis.ts'
import { maxNameBytes, maxRegistrySize, maxValidators, protocolNumber } from './limits.ts'
import type { Sha256 } from './message.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

const setLabel = 'diseq/1/set'
/** Upper bound on a set's size: three keys, a power and the longest name for each registry entry. */
export const maxSetBytes = 256 * 1024
/** Maximum set changes in one reply or set chain. */
export const maxSetLinks = 1_000

/** Set 0, in effect from block 1. */
export function setOfGenesis(genesis: Genesis): ValidatorSet {
  const { limits, validators, validatorsHash, protocol = 1, eraBlocks = 0 } = genesis
  const bytes = encodeValidators(validators)
  const rules = { number: 0, protocol, firstEra: eraBlocks === 0 ? 0 : 1 + eraBlocks, eraBlocks, limits }
  return { ...rules, validators, convicted: [], bytes, hash: validatorsHash }
}

/** Builds a set other than the genesis set. */
export function makeSet(fields: Omit<ValidatorSet, 'bytes' | 'hash'>, sha256: Sha256): ValidatorSet {
  const writer = new ByteWriter(4096).text(setLabel).u16(fields.protocol).u32(fields.number)
  writer.u64(fields.firstEra).u32(fields.eraBlocks)
  for (const name of limitNames) writer.u32(fields.limits[name])
  writer.raw(encodeValidators(fields.validators)).u16(fields.convicted.length)
  for (const index of fields.convicted) writer.u16(index)
  const bytes = writer.finish()
  return { ...fields, bytes, hash: bytesToHex(sha256(bytes)) as Hash }
}

/** Decodes a set other than the genesis set, if this release supports its protocol version. The caller must check its
 *  hash against a final header. */
export function decodeSet(bytes: Uint8Array, sha256: Sha256): Decoded<ValidatorSet> {
  const decoded = decodeAnySet(bytes, sha256)
  if (!decoded.ok || decoded.value.protocol <= protocolNumber) return decoded
  return { ok: false, reason: newerProtocol(decoded.value.protocol) }
}

/** Like `decodeSet`, but also accepts a set of a newer protocol version if its encoding is known. The first set with a
 *  new version always has a known encoding, because the previous version defines how it is encoded. */
export function decodeAnySet(bytes: Uint8Array, sha256: Sha256): Decoded<ValidatorSet> {
  let protocol = 0
  const decoded = decodeAll(bytes, (reader) => {
    if (reader.text(0, 64) !== setLabel) throw new DecodeError('not a validator set')
    protocol = readProtocol(reader)
    const number = reader.u32()
    const firstEra = reader.u64()
    if (number === 0 && firstEra === 0) throw new DecodeError('set 0 is that of genesis')
    const plan = { protocol, ...readPlan(reader) }
    if ((firstEra === 0) !== (plan.eraBlocks === 0)) throw new DecodeError('a first era without a length')
    let previous = -1
    const size = { count: reader.u16(), maxCount: plan.validators.length, itemBytes: 2 }
    const convicted = reader.list(size, (): ValidatorIndex => {
      const index = reader.u16()
      if (index <= previous || index >= plan.validators.length)
        throw new DecodeError('convicted validators are not ascending validator indexes')
      previous = index
      return index
    })
    return { number, firstEra, ...plan, convicted, bytes, hash: bytesToHex(sha256(bytes)) as Hash }
  })
  return decoded.ok || protocol <= protocolNumber ? decoded : { ok: false, reason: newerProtocol(protocol) }
}

/** Reads the protocol version of a set or request. */
export function readProtocol(reader: ByteReader): number {
  const protocol = reader.u16()
  if (protocol === 0) throw new DecodeError('protocol 0 does not exist')
  return protocol
}

/** Reads the fields that sets and requests share, after the protocol version. */
export function readPlan(reader: ByteReader): Omit<SetPlan, 'protocol'> {
  const eraBlocks = reader.u32()
  const limits: Partial<Record<keyof ProtocolLimits, number>> = {}
  for (const name of limitNames) limits[name] = reader.u32()
  const size = { count: reader.u16(), maxCount: maxRegistrySize, itemBytes: 101 }
  const validators = reader.list(size, () => readValidator(reader))
  requireDistinctKeys(validators)
  const memberCount = validators.filter(({ power }) => power > 0).length
  if (memberCount < 1 || memberCount > maxValidators)
    throw new DecodeError(`${memberCount} validators with voting power; expected 1 to ${maxValidators}`)
  return { eraBlocks, limits: readLimits(limits), validators }
}

function readValidator(reader: ByteReader): Validator {
  const name = reader.text(0, maxNameBytes)
  const votingKey = reader.hex<PublicKey>(32)
  const vrfKey = reader.hex<VrfPublicKey>(32)
  const nodeKey = reader.hex<PublicKey>(32)
  return { name, votingKey, vrfKey, peerId: peerIdOf(nodeKey), nodeKey, power: reader.u32() }
}
