// The review that `propose`, `sign`, `ready` and `submit` print: what a change request changes, and what it breaks.
import { idOf } from '../../../state/membership/board.ts'
import { type Difference, differenceOf, type SetThresholds } from '../../../state/membership/difference.ts'
import type { RequestFile } from '../../../state/membership/files.ts'
import { nameText } from '../../../state/membership/names.ts'
import type { Genesis } from '../../../core/types/index.ts'
import { confirm } from '../../confirm.ts'
import { plural, table } from '../../format.ts'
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
  terminal.note(`id      ${idOf(file)}`)
  for (const line of await consequencesOf(file, own)) terminal.note(line)
  return difference.warnings.map((warning) => `${capital(warning)}.`)
}

function capital(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}

/** Describes a change request to the operators who sign it. Together with the current set, these lines must determine every
 *  byte of the request (`whyInvalid`). So they show all keys, and the expiry in UTC, where no hour occurs twice. */
export function differenceLines(
  { request }: RequestFile,
  { changed, parameters, before, after }: Difference,
  { chainId, hash }: Genesis,
): string[] {
  const rows = changed.map(({ index, validator, kind, powerBefore }): [string, string] => {
    const { name, power, votingKey, vrfKey, peerId } = validator
    const powers = powerBefore === 0 ? `power ${power}` : `power ${powerBefore} to ${power}`
    const who = name === '' ? `validator ${index}` : `${nameText(name)} (validator ${index})`
    return [kind, `${who}, ${powers}, voting key ${votingKey}, node ${peerId}, VRF key ${vrfKey}`]
  })
  const limits = parameters.map(({ name, before: from, after: to }): [string, string] => [
    name,
    `${from} to ${to}`,
  ])
  return [
    `Change request ${request.number} for "${chainId}" (genesis ${hash}), valid until ${new Date(request.until).toISOString()}:`,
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
