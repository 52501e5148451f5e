// What a validator can publish with its own voting key, by editing what the commands produce.
import { limitNames } from '../../../src/core/codec/index.ts'
import { encodeSignature } from '../../../src/state/membership/board.ts'
import { approve } from '../../../src/state/membership/collect.ts'
import type { RequestFile } from '../../../src/state/membership/files.ts'
import type { SetRequest, Validator } from '../../../src/core/types/index.ts'
import { aValidator } from '../set-changes.ts'

/** Returns one variant of a request for each of its fields, and some with entries added, dropped or moved. */
export function editsOf(request: SetRequest): Map<string, SetRequest> {
  const { validators, limits } = request
  const [stranger, hidden] = [aValidator(90), aValidator(91, 0)]
  const edits = new Map<string, Partial<SetRequest>>([
    ['number', { number: request.number + 1 }],
    ['until, by a millisecond', { until: request.until + 1 }],
    ['until, by an hour', { until: request.until + 3_600_000 }],
    ['until, beyond any date', { until: Number.MAX_SAFE_INTEGER }],
    ['protocol', { protocol: request.protocol === 2 ? 3 : 2 }],
    ['eraBlocks', { eraBlocks: request.eraBlocks + 10_000 }],
    ['an entry without power, last', { validators: [...validators, hidden] }],
    ['an entry without power, before the last', { validators: validators.toSpliced(-1, 0, hidden) }],
    ['an entry with power', { validators: [...validators, stranger] }],
    ['without the last entry', { validators: validators.slice(0, -1) }],
    ['in reverse order', { validators: validators.toReversed() }],
  ])
  for (const name of limitNames) edits.set(name, { limits: { ...limits, [name]: limits[name] + 1 } })
  for (const [index, validator] of validators.entries()) {
    const fields: Record<string, Partial<Validator>> = {
      name: { name: `${validator.name}\u200b` },
      'name, to words': { name: 'nobody, remove node0' },
      votingKey: { votingKey: stranger.votingKey },
      vrfKey: { vrfKey: stranger.vrfKey },
      nodeKey: { nodeKey: stranger.nodeKey, peerId: stranger.peerId },
      power: { power: validator.power + 1 },
      'power, to or from 0': { power: validator.power === 0 ? 7 : 0 },
    }
    for (const [field, change] of Object.entries(fields))
      edits.set(`${field} of entry ${index}`, {
        validators: validators.with(index, { ...validator, ...change }),
      })
  }
  return new Map([...edits].map(([name, change]) => [name, { ...request, ...change }]))
}

/** Registry entries with distinct keys, which need not be valid ones. */
export function junkEntries(count: number, power: number): Validator[] {
  const model = aValidator(90, power)
  return Array.from({ length: count }, (_, at) => {
    const key = at.toString(16).padStart(64, 'f')
    return { ...model, votingKey: key, vrfKey: key, nodeKey: key } as unknown as Validator
  })
}

/** The data of the message that publishes an approval, without any of the checks of `diseq validators sign`. */
export function approvalOf(file: RequestFile, validator: number, votingSeed: Uint8Array): Uint8Array {
  return encodeSignature(file, approve(file, validator, votingSeed))
}
