// The one check of `propose`, `sign` and `submit`: what a change request changes, and what it breaks.
import { type Difference, differenceOf, type SetThresholds } from '../../../membership/difference.ts'
import type { RequestFile } from '../../../membership/files.ts'
import type { Genesis } from '../../../types/index.ts'
import { confirm } from '../../confirm.ts'
import { formatText, formatTime, plural, table } from '../../format.ts'
import type { Terminal } from '../../terminal.ts'
import { consequencesOf } from './consequences.ts'
import type { OwnNode } from './own-node.ts'

export async function reviewChange(file: RequestFile, own: OwnNode, terminal: Terminal): Promise<void> {
  for (const risk of await describe(file, own, terminal)) terminal.note(risk)
}

/** Like `reviewChange`, but asks whether to sign, and again for each risk. */
export async function confirmChange(file: RequestFile, own: OwnNode, terminal: Terminal): Promise<boolean> {
  const risks = await describe(file, own, terminal)
  return confirm(terminal, ['Sign this request?', ...risks.map((risk) => `Are you sure? ${risk}`)])
}

/** Returns the risks that a signer confirms, and prints the rest. Scripts answer a fixed number of questions, so a new
 *  finding must not become one. */
async function describe(file: RequestFile, own: OwnNode, terminal: Terminal): Promise<string[]> {
  const difference = differenceOf(own.set, file.request, own.genesis.faultModel, own.status.blocksPerDay)
  for (const line of differenceLines(file, difference, own.genesis)) terminal.note(line)
  for (const line of await consequencesOf(file, own)) terminal.note(line)
  return difference.warnings.map((warning) => `${capital(warning)}.`)
}

function capital(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}

/** Describes a change request to the operators who sign it. */
function differenceLines(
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
      ['before', thresholdsText(before)],
      ['after', thresholdsText(after)],
    ]),
  ]
}

function thresholdsText({ memberCount, powerTotal, quorum, faultyMax }: SetThresholds): string {
  const who = `${plural(memberCount, 'validator')}, voting power ${powerTotal}`
  return `${who}; quorum ${quorum}, tolerates ${faultyMax} faulty`
}
