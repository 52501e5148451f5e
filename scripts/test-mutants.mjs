// Chooses the mutants of a run. test/mutants/killed.json has the hash of the inputs with which each was last killed, so
// the choice needs no Git history, and an outdated or missing record only makes more of them run.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { currentNode, root } from './paths.mjs'

export const mutantsFile = 'test/mutants/mutants.test.ts'
const jobsMax = 8

/** The hash of each mutant's inputs, by name. Undefined if a record is broken, which `mutantsFile` then reports. */
export function mutantInputs() {
  const script = join(root, 'test', 'mutants', 'inputs.ts')
  const { status, stdout } = spawnSync(currentNode(), [script], { encoding: 'utf8' })
  return status === 0 ? JSON.parse(stdout) : undefined
}

/** @param all also runs the mutants whose inputs are unchanged.
 *  @returns the jobs, the names of the mutants that they leave out, and `onResult`, which updates the record. */
export function planMutants(inputs, { all, recordFile = join(root, 'test', 'mutants', 'killed.json') }) {
  if (inputs === undefined)
    return { jobs: [{ name: mutantsFile, file: mutantsFile }], unchanged: [], onResult() {} }
  const killed = existsSync(recordFile) ? JSON.parse(readFileSync(recordFile, 'utf8')) : {}
  const names = Object.keys(inputs)
  const due = names.filter((name) => all || killed[name] !== inputs[name])
  const count = Math.min(jobsMax, due.length)
  const jobs = Array.from({ length: count }, (_, part) => {
    const mutants = due.filter((_, at) => Math.floor((at * count) / due.length) === part)
    const name = `${mutantsFile}, part ${part + 1}/${count}`
    return { name, file: mutantsFile, mutants, env: { MUTANTS: JSON.stringify(mutants) } }
  })
  const onResult = ({ mutants }, { failures, skipped }) => {
    if (mutants === undefined) return
    for (const name of mutants)
      killed[name] = failures.length + skipped.length === 0 ? inputs[name] : undefined
    writeFileSync(recordFile, `${JSON.stringify(killed, names, 2)}\n`)
  }
  return { jobs, unchanged: names.filter((name) => !due.includes(name)), onResult }
}
