// Makes the files of a database that was given up readable again, whatever its manifest says. LevelDB's repair writes a
// new manifest, and moves the logs, and the tables that it cannot read, to the directory `lost`. It ignores I/O errors,
// so the result counts only if there was none, and the next attempt starts with those files back in place.
import { mkdir, readdir, rename } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Level } from 'level'
import { ioError } from '../errors.ts'
import { exists } from '../whole-file.ts'
import { damagedSuffix, FileImage } from './file-image.ts'
import { pathOf, readLiveFiles } from './inspection.ts'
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
  const files: DataFile[] = []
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
    else files.push({ name, isLossy })
    isWhole &&= !isLossy
  }
  const renumbered = await spreadOut(directory, files)
  // The types of `level` omit methods that browsers lack.
  await (Level as unknown as { repair(directory: string): Promise<void> }).repair(directory)
  await requireComplete(directory, renumbered)
  return isWhole
}

/** A table or a log. */
interface DataFile {
  readonly name: string
  readonly isLossy: boolean
}

const numberOf = ({ name }: DataFile): number => Number.parseInt(name, 10)

/** LevelDB's repair takes an error in listing the directory for its end. It then writes up to one table per file, numbered
 *  from the highest file that it saw, over any that it did not see. So the files get numbers that are further apart than
 *  that, in the same order. */
async function spreadOut(directory: string, files: readonly DataFile[]): Promise<DataFile[]> {
  const highest = files.reduce((most, file) => Math.max(most, numberOf(file)), 0)
  const renumbered: DataFile[] = []
  // Newest first, so that a crash keeps the order too.
  for (const [at, file] of files.toSorted((a, b) => numberOf(b) - numberOf(a)).entries()) {
    const path = pathOf(directory, highest + (files.length - at) * (files.length + 1), file.name.slice(-3))
    await rename(join(directory, file.name), path)
    renumbered.push({ ...file, name: basename(path) })
  }
  return renumbered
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

async function requireComplete(directory: string, files: readonly DataFile[]): Promise<void> {
  const report = await readReport(directory)
  // LevelDB reports a read past the end of a damaged table in these words.
  const isDamage = (error: string) =>
    files.some(({ name, isLossy }) => isLossy && error.endsWith(`${name}: Invalid argument`))
  const failure = report.ioErrors.find((error) => !isDamage(error))
  if (failure !== undefined) throw new Error(failure)
  const { tables } = await readLiveFiles(directory)
  const names = new Set(await readdir(directory))
  const isLeftOut = (file: DataFile) => names.has(file.name) && !tables.has(numberOf(file))
  if (!report.text.includes('Repaired leveldb') || files.some(isLeftOut))
    throw ioError("LevelDB's repair did not finish")
}
