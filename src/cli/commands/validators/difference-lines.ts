// Describes a change request to the operators who sign it.
import type { Difference, Strength } from '../../../membership/difference.ts'
import type { RequestFile } from '../../../membership/files.ts'
import type { Genesis } from '../../../types/index.ts'
import { formatText, formatTime, plural, table } from '../../format.ts'

export function differenceLines(
  { request }: RequestFile,
  { changed, parameters, before, after }: Difference,
  { chainId, hash }: Genesis,
): string[] {
  const rows = changed.map(({ index, validator, kind, powerBefore }): [string, string] => {
    const { name, power, votingKey, peerId } = validator
    const powers = powerBefore === 0 ? `power ${power}` : `power ${powerBefore} to ${power}`
    const who = name === '' ? `validator ${index}` : `${formatText(name)} (validator ${index})`
    return [kind, `${who}, ${powers}, voting key ${votingKey}, node ${peerId}`]
  })
  const limits = parameters.map(({ name, before: from, after: to }): [string, string] => [
    name,
    `${from} to ${to}`,
  ])
  return [
    `Change request ${request.number} for "${chainId}" (genesis ${hash}), valid until ${formatTime(request.until)}:`,
    ...[rows, limits].filter(({ length }) => length > 0).map(table),
    table([
      ['before', strengthText(before)],
      ['after', strengthText(after)],
    ]),
  ]
}

function strengthText({ memberCount, powerTotal, quorum, faultyMax }: Strength): string {
  const who = `${plural(memberCount, 'validator')}, voting power ${powerTotal}`
  return `${who}; quorum ${quorum}, tolerates ${faultyMax} faulty`
}
