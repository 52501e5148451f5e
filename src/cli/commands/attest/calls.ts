// The modes of `diseq attest` that print calldata for messages, blocks and namespaces.
import { Client } from '../../../client/index.ts'
import {
  attestedBatch,
  attestedBlock,
  attestedMessage,
  inboxConstructorData,
} from '../../../ethereum/index.ts'
import { MaybeLagging } from '../../lagging-node.ts'
import { whyNotFinal } from '../proof.ts'
import { type AttestOptions, creationOf, requireThreshold, print } from './output.ts'

export async function printMessage(id: string, options: AttestOptions): Promise<void> {
  const { node, recorded, list } = options
  const found = await attestedMessage({ nodes: [node], id, list, isRecorded: recorded === true })
  if (found === undefined)
    throw new MaybeLagging(`message ${id}: ${await whyNotFinal(new Client({ nodes: [node] }), id, node)}`)
  await requireThreshold(`message ${id}`, found, options)
  print(found, options)
}

export async function printRecord(height: number, options: AttestOptions): Promise<void> {
  const { node, list } = options
  const found = await attestedBlock({ nodes: [node], height, list })
  if (found === undefined) throw new MaybeLagging(`block ${height}: not final at ${node}`)
  await requireThreshold(`block ${height}`, found, options)
  print(found, options)
}

export async function printRange(namespace: string, options: AttestOptions): Promise<void> {
  const { node, height: from = 1, blocks, list, terminal, json } = options
  const to = blocks === undefined ? undefined : from + blocks - 1
  const found = await attestedBatch({ nodes: [node], namespace, from, to, list })
  if (found === undefined) throw new MaybeLagging(`block ${from}: not final at ${node}`)
  await requireThreshold(`blocks ${from} to ${found.to}`, found, options)
  print(found, options)
  if (json !== true)
    terminal.note(
      `Messages in blocks ${from} to ${found.to}: ${found.count}. Continue with --height ${found.to + 1}.`,
    )
}

export function printInbox(lightClient: string, namespace: string, options: AttestOptions): void {
  const values = inboxConstructorData({ lightClient, namespace, from: options.height ?? 1 })
  print({ data: creationOf('OrderedInbox', values) }, options)
}
