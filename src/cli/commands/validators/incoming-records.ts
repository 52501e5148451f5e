// Reads the records of `propose --add`. An incoming operator writes its own record, so the proposer chooses the voting power.
import { existsSync } from 'node:fs'
import { readSentFile } from '../../../state/home/sent-json.ts'
import { checkValidatorRecord } from '../../../state/home/validator-record.ts'
import { rotationsOf } from '../../../state/membership/succession.ts'
import type { Validator } from '../../../core/types/index.ts'
import { UsageError } from '../../errors.ts'

interface Incoming {
  readonly path: string
  /** With the voting power that it is to get. */
  readonly validator: Validator
  /** The power in its record, unless the proposer has chosen one. */
  readonly recordedPower: number | undefined
}

export const powerMax = 0xffff_ffff

/** Reads RECORD or RECORD=POWER; the default power is 1. The name of an existing file is never split at `=`. */
export function readIncoming(given: string): Incoming {
  const [, path = given, chosen] = existsSync(given) ? [] : (/^(.*)=(\d+)$/s.exec(given) ?? [])
  const power = Number(chosen ?? 1)
  if (power < 1 || power > powerMax)
    throw new UsageError(`--add ${given}: expected a voting power from 1 to ${powerMax}`)
  const record = checkValidatorRecord(readSentFile(path, 'validator-record'), path)
  return {
    path,
    validator: { ...record, power },
    recordedPower: chosen === undefined ? record.power : undefined,
  }
}

/** The default power applies only if neither the record nor the keys that it replaces have another. @throws UsageError */
export function requireChosenPowers(
  incoming: readonly Incoming[],
  before: readonly Validator[],
  after: readonly Validator[],
): void {
  const formerPowers = new Map(
    Array.from(rotationsOf(before, after), ([old, next]) => [after[next]?.votingKey, before[old]?.power]),
  )
  for (const { path, validator, recordedPower } of incoming) {
    if (recordedPower === undefined) continue
    const formerPower = formerPowers.get(validator.votingKey) ?? 1
    const [whose, power] =
      formerPower === 1 ? ['the record has', recordedPower] : ['the keys that it replaces have', formerPower]
    if (power !== 1)
      throw new UsageError(
        `--add ${path}: ${whose} voting power ${power}, so choose the power, as in "--add ${path}=${power}"`,
      )
  }
}
