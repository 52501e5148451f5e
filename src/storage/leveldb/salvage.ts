// Makes the files of a database that was given up readable again, whatever its manifest says. LevelDB's repair writes a
// new manifest, and moves the logs, and the tables that it cannot read, to the directory `lost`. It ignores I/O errors,
// so the result counts only if there was none, and the next attempt starts with those files back in place.
import { mkdir, readdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { ioError } from '../errors.ts'
import { exists } from '../whole-file.ts'
import { damagedSuffix, FileImage } from './file-image.ts'
import { readLiveFiles } from './inspection.ts'
import { parseLog } from './log.ts'
import { keptName, readReport } from './recovery.ts'
import { repairTable } from './table.ts'

const dataName = /^\d+\.(ldb|log)$/

/** @returns whether all data in the files can now be read.
 *  @throws an I/O error. The database must then not be opened, which would delete the files that were left out. */
export async function salvage(directory: string): Promise<boolean> {
  const lost = join(directory, 'lost')
  if (!exists(lost)) await mkdir(lost)
  for (const name of await readdir(lost))
    if (dataName.test(name)) await rename(join(lost, name), join(directory, name))
  let isWhole = true
  const names = await readdir(directory)
  for (const name of names) {
    const isOnlyKept = keptName.test(name) && !names.includes(`${name.split('.')[0]}.log`)
    if (name.endsWith(damagedSuffix) || isOnlyKept) isWhole = false
    const file = dataName.test(name) ? await FileImage.read(join(directory, name)) : undefined
    if (file === undefined) continue
    const { isDamaged, isLossy, isEmpty } = name.endsWith('.log')
      ? repairedLog(file.bytes)
      : repairedTable(file.bytes)
    if (isDamaged) await file.writeBack({ isLossy })
    // LevelDB's repair would abort the process.
    if (isEmpty === true) await rename(file.path, join(lost, name))
    isWhole &&= !isLossy
  }
  // The types of `level` omit methods that browsers lack.
  await (Level as unknown as { repair(directory: string): Promise<void> }).repair(directory)
  await requireComplete(directory, names)
  return isWhole
}

interface Outcome {
  readonly isDamaged: boolean
  readonly isLossy: boolean
  readonly isEmpty?: boolean
}

function repairedLog(bytes: Buffer): Outcome {
  const { isCorrected, droppedBytes } = parseLog(bytes)
  return { isDamaged: isCorrected, isLossy: droppedBytes > 0 }
}

function repairedTable(bytes: Buffer): Outcome {
  const before = Buffer.from(bytes)
  const steps = repairTable(bytes)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return { ...step.value, isDamaged: !before.equals(bytes) }
  }
}

async function requireComplete(directory: string, before: readonly string[]): Promise<void> {
  const report = await readReport(directory)
  if (report.ioError !== undefined) throw new Error(report.ioError)
  const { tables } = await readLiveFiles(directory)
  const isLeftOut = (name: string) =>
    dataName.test(name) && before.includes(name) && !tables.has(Number.parseInt(name, 10))
  if (!report.text.includes('Repaired leveldb') || (await readdir(directory)).some(isLeftOut))
    throw ioError("LevelDB's repair did not finish")
}
