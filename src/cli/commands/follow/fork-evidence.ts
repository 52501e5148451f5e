// Saves the evidence of a fork that `diseq follow` has found.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { HomeError } from '../../../state/home/home-error.ts'
import { replaceFileSync } from '../../../state/storage/whole-file.ts'
import { prepareOutput } from '../../drop-root.ts'

/** Returns the file's path. If another user could redirect root at `wanted`, it is in a new temporary directory, because
 *  a refusal would lose evidence that the nodes may not show again. */
export async function saveEvidence(wanted: string, evidence: unknown): Promise<string> {
  let path = wanted
  try {
    await prepareOutput(dirname(wanted))
  } catch (error) {
    if (!(error instanceof HomeError)) throw error
    path = join(mkdtempSync(join(tmpdir(), 'diseq-fork-')), basename(wanted))
  }
  replaceFileSync(path, `${JSON.stringify(evidence)}\n`)
  return path
}
