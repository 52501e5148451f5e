// A validator's public record, which operators exchange to create a genesis file. It includes a proof of possession
// for every key: a chain with a key that no one holds might never reach a quorum, and a stolen key would count one
// operator twice.
import { encodeValidators, hexToBytes, isHexOf, peerIdOf, plainHex } from '../../core/codec/index.ts'
import {
  createVrfProver,
  isValidPublicKey,
  isValidVrfKey,
  sign,
  signingInput,
  toHex,
  verifySignature,
  verifyVrf,
} from '../../core/crypto/native/index.ts'
import type { Hash, PublicKey, Validator, VrfPublicKey } from '../../core/types/index.ts'
import { errorMessage } from '../../util/errors.ts'
import { HomeError } from './home-error.ts'
import { type NodeKeys, publicKeysOf } from './keys.ts'

interface ValidatorRecord extends Validator {
  /** Proofs over the record's other fields, in hex: two signatures and a VRF proof. */
  readonly proofs: { readonly votingKey: string; readonly nodeKey: string; readonly vrfKey: string }
}

/** Placeholder for the genesis hash, which does not exist yet. No chain can have this hash. */
const noGenesis = '0'.repeat(64) as Hash

const fieldNames = ['name', 'votingKey', 'vrfKey', 'peerId', 'nodeKey', 'power', 'proofs']
const proofNames = ['votingKey', 'nodeKey', 'vrfKey']

/** Creates the record for these keys. @throws HomeError 'wrong-record' if the name or power is out of bounds. */
export function validatorRecordOf(
  keys: NodeKeys,
  { name, power }: { name: string; power: number },
): ValidatorRecord {
  const wrong = wrongName(name) ?? wrongPower(power)
  if (wrong !== undefined) throw new HomeError('wrong-record', wrong)
  const { votingKey, vrfKey, peerId, nodeKey } = publicKeysOf(keys)
  const validator = { name: name.normalize('NFC'), votingKey, vrfKey, peerId, nodeKey, power }
  const message = provenBytes(validator)
  const proofs = {
    votingKey: toHex(sign({ seed: keys.votingSeed, message })),
    nodeKey: toHex(sign({ seed: keys.nodeSeed, message })),
    vrfKey: toHex(createVrfProver(keys.vrfSeed).prove(message)),
  }
  return { ...validator, proofs }
}

/** Parses a validator record and verifies all of its proofs.
 *  @param source the file, for errors. @throws HomeError 'wrong-record'. */
export function checkValidatorRecord(text: string, source: string): Validator {
  const refuse = (why: string) => new HomeError('wrong-record', `${source}: ${why}`)
  const fields = objectOf(parseJson(text, refuse), 'the record', fieldNames, refuse)
  const proofs = objectOf(fields.proofs, 'proofs', proofNames, refuse)
  const wrong = wrongName(fields.name) ?? wrongPower(fields.power)
  if (wrong !== undefined) throw refuse(wrong)
  const hex = (values: Record<string, unknown>, name: string, sizeBytes: number, at = name): string => {
    const given = values[name]
    const value = typeof given === 'string' ? plainHex(given) : given
    if (!isHexOf(value, sizeBytes)) throw refuse(`${at}: expected ${2 * sizeBytes} hex digits`)
    return value
  }
  const validator = {
    name: fields.name as string,
    votingKey: hex(fields, 'votingKey', 32) as PublicKey,
    vrfKey: hex(fields, 'vrfKey', 32) as VrfPublicKey,
    peerId: peerIdOf(hex(fields, 'nodeKey', 32) as PublicKey),
    nodeKey: hex(fields, 'nodeKey', 32) as PublicKey,
    power: fields.power as number,
  }
  if (fields.peerId !== validator.peerId) throw refuse('peerId: does not match nodeKey')
  if (!isValidPublicKey(validator.votingKey)) throw refuse('votingKey: not a valid key')
  if (!isValidPublicKey(validator.nodeKey)) throw refuse('nodeKey: not a valid key')
  if (!isValidVrfKey(validator.vrfKey)) throw refuse('vrfKey: not a valid key')
  // The voting and node keys must differ, so that the voting key can move to a remote signer.
  if (validator.votingKey === validator.nodeKey) throw refuse('votingKey and nodeKey are the same key')

  const given = {
    votingKey: hexToBytes(hex(proofs, 'votingKey', 64, 'proofs.votingKey')),
    nodeKey: hexToBytes(hex(proofs, 'nodeKey', 64, 'proofs.nodeKey')),
    vrfKey: hexToBytes(hex(proofs, 'vrfKey', 80, 'proofs.vrfKey')),
  }
  const wrongKey = unprovenKeyOf(validator, given)
  if (wrongKey === undefined) return validator
  // Some programs decompose accented characters. If the proofs verify against the NFC name, that is the original.
  const composed = { ...validator, name: validator.name.normalize('NFC') }
  if (unprovenKeyOf(composed, given) === undefined) return composed
  throw refuse(
    `proofs.${wrongKey} is invalid: the record was modified or not created by the key's owner; ask for the output of "diseq keys"`,
  )
}

/** The first key whose proof is invalid. */
function unprovenKeyOf(
  validator: Validator,
  proofs: Readonly<Record<'votingKey' | 'nodeKey' | 'vrfKey', Uint8Array>>,
): string | undefined {
  const message = provenBytes(validator)
  for (const key of ['votingKey', 'nodeKey'] as const) {
    if (!verifySignature({ publicKey: validator[key], message, signature: proofs[key] })) return key
  }
  const { vrfKey } = validator
  return verifyVrf({ publicKey: vrfKey, alpha: message, proof: proofs.vrfKey }) === undefined
    ? 'vrfKey'
    : undefined
}

/** The bytes that the proofs cover: the validator's genesis encoding, with its own domain tag. */
function provenBytes(validator: Validator): Uint8Array {
  return signingInput({
    kind: 'validator-record',
    genesisHash: noGenesis,
    bytes: encodeValidators([validator]),
  })
}

function wrongName(name: unknown): string | undefined {
  const isRight =
    typeof name === 'string' && name.isWellFormed() && new TextEncoder().encode(name).length <= 64
  return isRight ? undefined : 'name: expected a string of at most 64 bytes'
}

function wrongPower(power: unknown): string | undefined {
  const isRight = typeof power === 'number' && Number.isInteger(power) && power >= 1 && power <= 0xffff_ffff
  return isRight ? undefined : `power: expected an integer from 1 to ${0xffff_ffff}`
}

function parseJson(text: string, refuse: (why: string) => HomeError): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw refuse(`invalid JSON (${errorMessage(error)})`)
  }
}

function objectOf(
  value: unknown,
  at: string,
  names: readonly string[],
  refuse: (why: string) => HomeError,
): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw refuse(`${at}: expected an object`)
  const unknown = Object.keys(value).find((name) => !names.includes(name))
  if (unknown !== undefined) throw refuse(`${at}: unknown field ${unknown}`)
  const missing = names.find((name) => !Object.hasOwn(value, name))
  if (missing !== undefined) throw refuse(`${at}: ${missing} is missing`)
  return value as Record<string, unknown>
}
