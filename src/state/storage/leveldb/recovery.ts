// Guards LevelDB's recovery. If LevelDB cannot open or read a write-ahead log, it opens without those writes, deletes
// the log, and mentions the error only in its file LOG. So each log gets a second name first, which it keeps until its
// writes are known to be in the database:
//
// NUMBER.log.SEQUENCE.kept, where SEQUENCE is the number of the database's last operation
import { link, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { WriteOperation } from '../key-value.ts'
import { readIfThere, replaceFile, syncDirectory } from '../whole-file.ts'
import { Cursor } from './cursor.ts'
import { pathOf, readLiveFiles } from './inspection.ts'
import { type Log, parseLog } from './log.ts'

/** Logs by their numbers, oldest first. */
type Logs = ReadonlyMap<number, Log>

interface Kept {
  /** The logs whose writes the database must have: its own, and those of an earlier attempt that did not finish. */
  readonly logs: Logs
  /** Their second names. */
  readonly paths: readonly string[]
}

export const keptName = /^(\d+)\.log\.(\d+)\.kept$/

/** A write starts with the sequence number of its first operation, u64, and the number of its operations, u32. */
const writeHeaderBytes = 12
const putType = 1

/** Keeps the logs of a database that is about to be opened, and that no process has open.
 *  @param names the directory's names that match `logNames`. */
export async function keepLogs(directory: string, live: Logs, names: readonly string[]): Promise<Kept> {
  const filled = [...live].filter(([, { records }]) => records.length > 0)
  const ends = filled.map(([, { records }]) => sequencesOf(records.at(-1) ?? []).last)
  const sequence = Math.max((await readLiveFiles(directory)).lastSequence, ...ends)
  const logs = new Map(filled)
  const paths: string[] = []
  for (const kept of keptLogs(directory, names)) {
    // After any later write, such as one of an earlier release, the log would bring back outdated values.
    const isDue = filled.length === 0 && kept.sequence >= sequence
    const bytes = isDue ? await readIfThere(kept.path) : undefined
    if (bytes === undefined) await rm(kept.path)
    else {
      logs.set(kept.number, parseLog(bytes))
      paths.push(kept.path)
    }
  }
  // A crash must not leave a log without the later ones.
  for (const [number] of filled.toReversed()) {
    const path = pathOf(directory, number, 'log')
    const kept = `${path}.${sequence}.kept`
    paths.unshift(kept)
    // Some file systems have no hard links.
    await link(path, kept).catch(async () =>
      replaceFile(kept, (await readIfThere(path)) ?? Buffer.of(), 0o600),
    )
  }
  return { logs: new Map([...logs].sort(([a], [b]) => a - b)), paths }
}

/** Completes the recovery of a database that has just been opened, and releases its logs.
 *  @param write a synced write. Repeating writes that LevelDB did recover changes nothing. */
export async function finishRecovery(
  directory: string,
  { logs, paths }: Kept,
  write: (operations: WriteOperation[]) => Promise<void>,
): Promise<void> {
  if (logs.size === 0) return
  const report = await readReport(directory)
  const isRecovered = (number: number) => report.text.includes(`Recovering log #${number}\n`)
  if (report.ioErrors.length > 0 || ![...logs.keys()].every(isRecovered))
    await write([...logs.values()].flatMap(({ records }) => records.flatMap(operationsOf)))
  for (const path of paths) await rm(path)
  await syncDirectory(directory)
}

/** LevelDB's LOG of its last start or repair, and the I/O errors in it. */
export async function readReport(directory: string): Promise<{ text: string; ioErrors: string[] }> {
  const text = (await readIfThere(join(directory, 'LOG')))?.toString().replaceAll('\r', '') ?? ''
  return { text, ioErrors: text.match(/IO error: .*/g) ?? [] }
}

/** Whether the logs lack writes from before their last one, as after a power loss that cut an older log short. */
export function hasGap(logs: Logs): boolean {
  const all = [...logs.values()]
  const writes = all.flatMap(({ records }) => records.map(sequencesOf))
  if (writes.length > 0 && all[0]?.records.length === 0) return true
  return writes.some(({ first }, at) => at > 0 && first !== (writes[at - 1]?.last ?? 0) + 1)
}

/** Oldest first. */
function keptLogs(
  directory: string,
  names: readonly string[],
): { path: string; number: number; sequence: number }[] {
  return names
    .flatMap((name) => {
      const [, number, sequence] = keptName.exec(name) ?? []
      const path = join(directory, name)
      return number === undefined ? [] : { path, number: Number(number), sequence: Number(sequence) }
    })
    .sort((a, b) => a.number - b.number)
}

function sequencesOf(fragments: readonly Buffer[]): { readonly first: number; readonly last: number } {
  const header = Buffer.concat(fragments, writeHeaderBytes)
  const first = Number(header.readBigUInt64LE())
  return { first, last: first + header.readUInt32LE(8) - 1 }
}

/** See leveldb/db/write_batch.cc. */
export function operationsOf(fragments: readonly Buffer[]): WriteOperation[] {
  const operations: WriteOperation[] = []
  for (const cursor = new Cursor(Buffer.concat(fragments).subarray(writeHeaderBytes)); !cursor.isAtEnd;) {
    const [type, key] = [cursor.fixed(1), cursor.bytes()]
    operations.push(type === putType ? { type: 'put', key, value: cursor.bytes() } : { type: 'del', key })
  }
  return operations
}
