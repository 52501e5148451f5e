// Requests for other powers of the validators that a test chain has.
import { encodeReadyBody, encodeSetRequest } from '../../src/core/codec/index.ts'
import { sha256Hex } from '../../src/core/crypto/native/index.ts'
import { messageOfSetChange } from '../../src/core/sequencing/index.ts'
import type { Hash, Message, SetRequest } from '../../src/core/types/index.ts'
import type { ChainBuilder } from './chain-builder.ts'

/** The message that the next block can take: everybody approves, and says that it is ready with the last block.
 *  @param powers by validator; 0 for who leaves. */
export function powerChange(
  chain: ChainBuilder,
  powers: readonly number[],
  { timestamp = 0, ...changes }: Partial<SetRequest> & { timestamp?: number } = {},
): Message {
  const { nextSet: set, height, blockId, time } = chain.state
  const { protocol, eraBlocks, limits } = set
  const validators = set.validators.map((validator, index) => ({ ...validator, power: powers[index] ?? 0 }))
  const plan = { protocol, eraBlocks, limits, validators }
  const requestBytes = encodeSetRequest({
    number: set.number + 1,
    until: time + 3_600_000,
    ...plan,
    ...changes,
  })
  const requestHash = sha256Hex(requestBytes) as Hash
  const word = { time, height, blockId }
  const approvals = set.validators.flatMap(({ power }, validator) =>
    power > 0 ? [{ validator, signature: chain.signVote(validator, 'set-approval', requestBytes) }] : [],
  )
  const ready = powers.flatMap((power, validator) => {
    const signature = chain.signVote(validator, 'set-ready', encodeReadyBody(requestHash, word))
    return power > 0 ? [{ validator, ...word, signature }] : []
  })
  return messageOfSetChange({ requestBytes, approvals, ready }, timestamp)
}
