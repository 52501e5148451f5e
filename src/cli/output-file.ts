// Keeps the lines of an output file whole, so that a later run can append to it.
import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs'

/** Writes all of the text, or takes back the part that fitted. Node's stream would ignore a short write.
 *  @throws the system error. */
export function writeWhole(file: number, text: string): void {
  const bytes = Buffer.from(text)
  let written = 0
  try {
    while (written < bytes.length) written += writeSync(file, bytes, written)
  } catch (error) {
    try {
      if (written > 0) ftruncateSync(file, fstatSync(file).size - written)
    } catch {
      // The file is append-only. The next run ends the line.
    }
    throw error
  }
}

/** Whether a file's last byte is not a line feed. False if the system cannot reopen it for reading; Linux can. */
export function endsWithinLine(file: number): boolean {
  const { size } = fstatSync(file)
  if (size === 0) return false
  let reader: number | undefined
  try {
    reader = openSync(`/dev/fd/${file}`, 'r')
    const last = Buffer.alloc(1)
    return readSync(reader, last, 0, 1, size - 1) === 1 && last.toString() !== '\n'
  } catch {
    return false
  } finally {
    if (reader !== undefined) closeSync(reader)
  }
}
