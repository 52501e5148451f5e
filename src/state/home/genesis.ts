// Creates a genesis file from validator records, and reads a home's genesis file.
import { dirname } from 'node:path'
import {
  defaultDeltaMs,
  defaultLimits,
  genesisToJson,
  parseGenesis,
  defaultProtocol,
  rulesOf,
} from '../../core/codec/index.ts'
import { isValidPublicKey, isValidVrfKey, sha256 } from '../../core/crypto/native/index.ts'
import type { FaultModel, Genesis, ProtocolLimits, TimeMs, ValidatorIndex } from '../../core/types/index.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { type NodeKeys, publicKeysOf } from './keys.ts'
import { readSentFile } from './sent-json.ts'
import { isThere, readFile, readTextFile } from './text.ts'
import { checkValidatorRecord } from './validator-record.ts'

export { defaultDeltaMs, deltaMsBounds, genesisToJson, maxChainIdBytes } from '../../core/codec/index.ts'

/** A record's JSON text and the file that it came from. */
interface RecordFile {
  readonly source: string
  readonly text: string
}

/** Creates a genesis with these records' validators, in order.
 *  @throws HomeError 'wrong-record', naming the files, for invalid proofs or a duplicate key; 'wrong-genesis' if the
 *  result violates the protocol's rules. */
export function makeGenesis({
  chainId,
  records,
  faultModel = 'byzantine',
  deltaMs,
  time,
  limits = defaultLimits,
  protocol = defaultProtocol,
  eraBlocks = 0,
}: {
  chainId: string
  records: readonly RecordFile[]
  faultModel?: FaultModel
  /** The synchronous model's delay bound D; defaults to `defaultDeltaMs`. Not allowed for other models. */
  deltaMs?: number
  time: TimeMs
  limits?: ProtocolLimits
  /** Defaults to `defaultProtocol`. */
  protocol?: number
  /** Defaults to 0: no eras. */
  eraBlocks?: number
}): Genesis {
  const validators = records.map(({ text, source }) => ({
    source,
    validator: checkValidatorRecord(text, source),
  }))
  for (const key of ['votingKey', 'vrfKey', 'nodeKey'] as const) {
    const sources = new Map<string, string>()
    for (const { source, validator } of validators) {
      const other = sources.get(validator[key])
      if (other !== undefined) {
        throw new HomeError(
          'wrong-record',
          `${source}: has the same ${key} as ${other}; each validator must have its own`,
        )
      }
      sources.set(validator[key], source)
    }
  }
  const isSynchronous = faultModel === 'synchronous'
  if (deltaMs !== undefined && !isSynchronous)
    throw new HomeError(
      'wrong-genesis',
      `--delta-ms: applies only to the synchronous fault model, not ${faultModel}`,
    )
  if (eraBlocks > 0 && isSynchronous)
    throw new HomeError('wrong-genesis', 'eraBlocks: the synchronous fault model has no eras')
  const text = genesisToJson({
    chainId,
    time,
    faultModel,
    ...(isSynchronous ? { deltaMs: deltaMs ?? defaultDeltaMs } : {}),
    ...(protocol === 1 ? {} : { protocol }),
    ...(eraBlocks === 0 ? {} : { eraBlocks }),
    limits,
    validators: validators.map(({ validator }) => validator),
  })
  return readGenesisText(text, 'this genesis')
}

/** Parses a genesis file's text. @throws HomeError 'wrong-genesis', naming the file and the field. */
export function readGenesisText(text: string, source: string): Genesis {
  const decoded = parseGenesis(text, { sha256, keys: { isValidPublicKey, isValidVrfKey } })
  if (!decoded.ok) throw new HomeError('wrong-genesis', `${source}: ${decoded.reason}`)
  try {
    rulesOf(decoded.value)
  } catch (error) {
    throw new HomeError('wrong-genesis', `${source}: ${(error as Error).message}`, { cause: error })
  }
  return decoded.value
}

/** Reads a genesis from a file. @throws HomeError 'missing' or 'wrong-genesis'. */
export function readGenesisFile(path: string): Genesis {
  if (!isThere(path)) {
    const { movedTo } = homePaths(dirname(path))
    const remedy = isThere(movedTo) ? readTextFile(movedTo).trim() : 'create the home with "diseq init"'
    throw new HomeError('missing', `${path}: genesis file not found; ${remedy}`)
  }
  if (readFile(path).length > 0) return readGenesisText(readSentFile(path, 'genesis'), path)
  throw new HomeError(
    'wrong-genesis',
    `${path}: the file is empty, possibly because the disk was full; recreate it (for a home, with "diseq init")`,
  )
}

/** The node's index among the genesis validators; undefined if it is not one of them.
 *  @throws HomeError 'wrong-keys' if only some of its keys match. Its votes would be invalid, or two nodes would share
 *  an identity. */
export function validatorIndexOf(genesis: Genesis, keys: NodeKeys): ValidatorIndex | undefined {
  const own = publicKeysOf(keys)
  const kinds = ['votingKey', 'vrfKey', 'nodeKey'] as const
  const index = genesis.validators.findIndex((validator) =>
    kinds.some((kind) => validator[kind] === own[kind]),
  )
  const validator = genesis.validators[index]
  if (validator === undefined) return undefined
  const other = kinds.find((kind) => validator[kind] !== own[kind])
  if (other === undefined) return index
  throw new HomeError(
    'wrong-keys',
    `keys: the ${other} of validator ${index} in the genesis file does not match this home; restore the key files that its validator record was created from`,
  )
}
