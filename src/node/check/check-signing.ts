// Checks a stopped node's signing record: it must belong to the node, be complete, contain no double-signing, and be
// at least as recent as the database.

import { conflictOf } from '../../core/sequencing/index.ts'
import {
  checkAgainstDatabase,
  NodeRecordFile,
  type RecordedSignature,
  readRecord,
  StorageError,
} from '../../state/storage/index.ts'
import type { FaultModel, PublicKey, SignedPayload } from '../../core/types/index.ts'
import type { Network } from './check-chain.ts'

interface SigningCheck {
  readonly network: Network
  /** Path of the record's file. */
  readonly path: string
  readonly votingKey: PublicKey
  /** The database's `readSigningNumber`; undefined if it is damaged. */
  readonly databaseNumber: number | undefined
}

/** Returns one sentence per problem. A missing record is fine if the database records no signature either. Read-only.
 *  @throws StorageError `read-failed`. */
export async function checkSigningRecord({
  network,
  path,
  votingKey,
  databaseNumber = 0,
}: SigningCheck): Promise<string[]> {
  const file = await new NodeRecordFile(path).read()
  if (file === undefined) {
    const reason = checkAgainstDatabase(undefined, databaseNumber)?.reason
    return reason === undefined ? [] : [`signing record: ${reason}`]
  }
  let record: ReturnType<typeof readRecord>
  try {
    const { hash: genesisHash, faultModel } = network.genesis
    record = readRecord({ genesisHash, faultModel, votingKey }, file)
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return [`signing record: ${error.message}`]
  }
  const problems = record.lines
    .filter((line) => !isSigned(network, votingKey, line))
    .map(({ number }) => `signing record: signature ${number} was not made by this home's voting key`)
  problems.push(...contradictionsIn(record.lines, network.genesis.faultModel))
  const older = checkAgainstDatabase(record, databaseNumber)
  return older === undefined ? problems : [...problems, `signing record: ${older.reason}`]
}

function isSigned({ verifySigned }: Network, key: PublicKey, line: RecordedSignature): boolean {
  return verifySigned({ ...payloadOf(line), key })
}

function contradictionsIn(lines: readonly RecordedSignature[], faultModel: FaultModel): string[] {
  // Only signatures in the same height and view, or finalizes at the same height, can conflict, so each group is
  // small.
  const groups = new Map<string, RecordedSignature[]>()
  for (const line of lines) {
    const { subject } = line
    const slots = [`${subject.height}/${'view' in subject ? subject.view : ''}`]
    if (subject.kind === 'finalize') slots.push(`${subject.height}/finalize`)
    for (const slot of slots) groups.set(slot, [...(groups.get(slot) ?? []), line])
  }
  const problems = [...groups.values()].flatMap((group) =>
    group.flatMap((line, at) =>
      group
        .slice(0, at)
        .filter((earlier) => conflictOf(payloadOf(earlier), payloadOf(line), faultModel) !== undefined)
        .map(({ number }) => `signing record: signatures ${number} and ${line.number} conflict`),
    ),
  )
  return [...new Set(problems)]
}

function payloadOf({ subject, bytes, signature }: RecordedSignature): SignedPayload {
  return { kind: subject.kind, bytes, signature }
}
