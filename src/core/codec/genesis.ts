// The genesis file: its JSON form, its canonical encoding, and its hash, which every signature covers.
import type {
  FaultModel,
  Genesis,
  Hash,
  PeerId,
  ProtocolLimits,
  PublicKey,
  Validator,
  VrfPublicKey,
} from '../types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { bytesToHex, hexToBytes, isHexOf } from '../../util/hex.ts'
import { parseStrictJson } from './json-text.ts'
import {
  batchOverheadBytes,
  deltaMsBounds,
  eraBlocksBounds,
  maxChainIdBytes,
  maxConfigurableBytes,
  maxSynchronousEntries,
  maxValidators,
  protocolNumber,
  protocolOfForest,
} from './limits.ts'
import type { Sha256 } from './message.ts'
import { type Decoded, DecodeError, unwrap } from './reader.ts'
import { ByteWriter } from './writer.ts'

export const faultModels: readonly FaultModel[] = ['byzantine', 'crash', 'synchronous']
const base58Digits = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

/** Key validation, supplied by the caller. The codec checks only a key's format. */
export interface KeyRules {
  readonly isValidPublicKey: (key: Uint8Array) => boolean
  readonly isValidVrfKey: (key: Uint8Array) => boolean
}

/** In encoding order. */
export const limitNames = [
  'maxMessageBytes',
  'maxBatchBytes',
  'maxBatchMessages',
  'maxBlockBatches',
  'maxBlockBytes',
  'maxCommitmentEntries',
] as const satisfies readonly (keyof ProtocolLimits)[]

/** Bounds of each limit in genesis: [lowest, highest]. */
const limitBounds: Record<keyof ProtocolLimits, readonly [number, number]> = {
  maxMessageBytes: [64, maxConfigurableBytes],
  maxBatchBytes: [128, maxConfigurableBytes],
  maxBatchMessages: [1, 100_000],
  maxBlockBatches: [1, 10_000],
  maxBlockBytes: [128, maxConfigurableBytes],
  // The listing rule needs an entry for each of two queues (protocol 3.10).
  maxCommitmentEntries: [2, 26_214],
}

/** The highest limits that any set of a chain can have. */
export const highestLimits = Object.fromEntries(
  limitNames.map((name) => [name, limitBounds[name][1]]),
) as unknown as ProtocolLimits

/** A node needs the peer id of each batch's author several times, and base58 is slow. */
const peerIds = /* @__PURE__ */ new BoundedMap<PublicKey, PeerId>(1_024)

/** The libp2p peer id of an Ed25519 key: base58 of the identity multihash of its protobuf form. */
export function peerIdOf(nodeKey: PublicKey): PeerId {
  const known = peerIds.get(nodeKey)
  if (known !== undefined) return known
  const bytes = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20, ...hexToBytes(nodeKey))
  let value = BigInt(`0x${bytesToHex(bytes)}`)
  let text = ''
  for (; value > 0n; value /= 58n) text = base58Digits.charAt(Number(value % 58n)) + text
  const peerId = `1${text}` as PeerId
  peerIds.set(nodeKey, peerId)
  return peerId
}

/** Parses a genesis file. Refuses unknown and duplicate fields, never coerces types, and names the invalid field. */
export function parseGenesis(
  text: string | Uint8Array,
  context: { sha256: Sha256; keys: KeyRules },
): Decoded<Genesis> {
  try {
    const value = unwrap(parseStrictJson(text))
    const isSynchronous = (value as { faultModel?: unknown } | null)?.faultModel === 'synchronous'
    const names = ['chainId', 'time', 'faultModel', 'limits', 'validators'] as const
    // The synchronous model has no eras.
    const optional = isSynchronous ? (['protocol'] as const) : (['protocol', 'eraBlocks'] as const)
    const fields = objectOf(value, 'genesis', isSynchronous ? [...names, 'deltaMs'] : names, optional)
    const validators = readValidators(fields.validators, context.keys)
    const limits = readLimits(fields.limits, isSynchronous)
    const genesis = {
      chainId: readChainId(fields.chainId),
      time: readInteger(fields.time, 'time', 0, Number.MAX_SAFE_INTEGER),
      faultModel: readFaultModel(fields.faultModel),
      ...(isSynchronous ? { deltaMs: readInteger(fields.deltaMs, 'deltaMs', ...deltaMsBounds) } : {}),
      limits,
      validators,
      ...readRules(fields),
    }
    return { ok: true, value: withHashes(genesis, context.sha256) }
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, reason: error.message }
    throw error
  }
}

/** Formats a genesis file as readable JSON. */
export function genesisToJson(genesis: Omit<Genesis, 'hash' | 'validatorsHash'>): string {
  const { chainId, time, faultModel, deltaMs, protocol, eraBlocks, limits, validators } = genesis
  return `${JSON.stringify({ chainId, time, faultModel, deltaMs, protocol, eraBlocks, limits, validators }, null, 2)}\n`
}

/** Canonical encoding of genesis. Its SHA-256 is the genesis hash, so whitespace in the file does not matter. */
export function encodeGenesis(genesis: Omit<Genesis, 'hash' | 'validatorsHash'>): Uint8Array {
  const writer = new ByteWriter(1024).text('diseq/1/genesis').text(genesis.chainId).u64(genesis.time)
  writer.u8(faultModels.indexOf(genesis.faultModel) + 1)
  if (genesis.deltaMs !== undefined) writer.u32(genesis.deltaMs)
  for (const name of limitNames) writer.u32(genesis.limits[name])
  writer.raw(encodeValidators(genesis.validators))
  if (genesis.protocol !== undefined) writer.u16(genesis.protocol)
  if (genesis.eraBlocks !== undefined) writer.u32(genesis.eraBlocks)
  return writer.finish()
}

/** Canonical bytes of a validator set; their SHA-256 is a header's `validatorsHash`. */
export function encodeValidators(validators: readonly Validator[]): Uint8Array {
  const writer = new ByteWriter(1024).u16(validators.length)
  for (const { name, votingKey, vrfKey, nodeKey, power } of validators) {
    writer.text(name).hex(votingKey, 32).hex(vrfKey, 32).hex(nodeKey, 32).u32(power)
  }
  return writer.finish()
}

/** Adds the two hashes to a genesis. */
export function withHashes(genesis: Omit<Genesis, 'hash' | 'validatorsHash'>, sha256: Sha256): Genesis {
  const hash = bytesToHex(sha256(encodeGenesis(genesis))) as Hash
  const validatorsHash = bytesToHex(sha256(encodeValidators(genesis.validators))) as Hash
  return { ...genesis, hash, validatorsHash }
}

export function newerProtocol(protocol: number): string {
  return `protocol ${protocol}, but this release supports only up to protocol ${protocolNumber}; install the latest release`
}

function readRules(
  fields: Record<'protocol' | 'eraBlocks', unknown>,
): Pick<Genesis, 'protocol' | 'eraBlocks'> {
  if (fields.protocol === undefined && fields.eraBlocks === undefined) return {}
  const protocol = readInteger(fields.protocol, 'protocol', protocolOfForest, 0xffff)
  if (protocol > protocolNumber) throw new DecodeError(newerProtocol(protocol))
  if (fields.eraBlocks === undefined) return { protocol }
  return { protocol, eraBlocks: readInteger(fields.eraBlocks, 'eraBlocks', ...eraBlocksBounds) }
}

function readValidators(value: unknown, keys: KeyRules): Validator[] {
  if (!Array.isArray(value) || value.length < 1 || value.length > maxValidators) {
    throw new DecodeError(`validators: expected a list of 1 to ${maxValidators}`)
  }
  const validators = value.map((item, index) => readValidator(item, `validators[${index}]`, keys))
  requireDistinctKeys(validators)
  return validators
}

/** @throws DecodeError if two validators share a key. */
export function requireDistinctKeys(validators: readonly Validator[]): void {
  for (const field of ['votingKey', 'vrfKey', 'nodeKey'] as const) {
    const distinct = new Set(validators.map((validator) => validator[field]))
    if (distinct.size !== validators.length)
      throw new DecodeError(`validators: two of them have the same ${field}`)
  }
}

function readValidator(value: unknown, at: string, keys: KeyRules): Validator {
  const fields = objectOf(value, at, ['name', 'votingKey', 'vrfKey', 'peerId', 'nodeKey', 'power'])
  const key = (name: 'votingKey' | 'vrfKey' | 'nodeKey', isValid: (bytes: Uint8Array) => boolean) => {
    const text = fields[name]
    if (!isHexOf(text, 32)) throw new DecodeError(`${at}.${name}: expected 64 lowercase hex digits`)
    if (!isValid(hexToBytes(text))) throw new DecodeError(`${at}.${name}: not a valid key`)
    return text
  }
  const { name, peerId } = fields
  if (typeof name !== 'string' || !name.isWellFormed() || new TextEncoder().encode(name).length > 64) {
    throw new DecodeError(`${at}.name: expected a string of at most 64 bytes`)
  }
  const nodeKey = key('nodeKey', keys.isValidPublicKey) as PublicKey
  if (peerId !== peerIdOf(nodeKey)) throw new DecodeError(`${at}.peerId: does not match its nodeKey`)
  return {
    name,
    votingKey: key('votingKey', keys.isValidPublicKey) as PublicKey,
    vrfKey: key('vrfKey', keys.isValidVrfKey) as VrfPublicKey,
    peerId: peerId as PeerId,
    nodeKey,
    power: readInteger(fields.power, `${at}.power`, 1, 0xffff_ffff),
  }
}

/** Reads the limits and checks their bounds. @throws DecodeError naming the invalid one. */
export function readLimits(value: unknown, isSynchronous = false): ProtocolLimits {
  const fields = objectOf(value, 'limits', limitNames)
  const limits = {} as Record<keyof ProtocolLimits, number>
  for (const name of limitNames) {
    const [min, max] = limitBounds[name]
    const most = isSynchronous && name === 'maxCommitmentEntries' ? maxSynchronousEntries : max
    limits[name] = readInteger(fields[name], `limits.${name}`, min, most)
  }
  if (limits.maxMessageBytes + batchOverheadBytes > limits.maxBatchBytes) {
    throw new DecodeError(
      `limits.maxBatchBytes: must be at least maxMessageBytes + ${batchOverheadBytes}, so that any message fits in a batch`,
    )
  }
  if (limits.maxBatchBytes > limits.maxBlockBytes) {
    throw new DecodeError(
      'limits.maxBlockBytes: must be at least maxBatchBytes, so that any batch fits in a block',
    )
  }
  return limits
}

function readChainId(value: unknown): string {
  if (typeof value === 'string' && value.length <= maxChainIdBytes && /^[a-z0-9-]+$/.test(value)) return value
  throw new DecodeError(`chainId: expected 1 to ${maxChainIdBytes} characters from a-z, 0-9 and -`)
}

function readFaultModel(value: unknown): FaultModel {
  const model = faultModels.find((known) => known === value)
  if (model === undefined) throw new DecodeError('faultModel: expected byzantine, crash or synchronous')
  return model
}

function readInteger(value: unknown, at: string, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  throw new DecodeError(`${at}: expected an integer from ${min} to ${max}`)
}

function objectOf<K extends string>(
  value: unknown,
  at: string,
  names: readonly K[],
  optional: readonly K[] = [],
): Record<K, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new DecodeError(`${at}: expected an object`)
  for (const name of Object.keys(value)) {
    if (!([...names, ...optional] as string[]).includes(name))
      throw new DecodeError(`${at}.${name}: unknown field`)
  }
  for (const name of names) {
    if (!Object.hasOwn(value, name)) throw new DecodeError(`${at}.${name}: missing`)
  }
  return value as Record<K, unknown>
}
