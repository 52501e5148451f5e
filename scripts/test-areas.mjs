// Chooses the slow tests of the gate. test/full/passed.json has the hash of the inputs with which each last passed, so the
// choice needs no Git history, and an outdated or missing record only makes more of them run.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { areas, commonInputs } from '../test/full/areas.mjs'
import { root } from './paths.mjs'
import { filesMatching, hashOf, withTestImports } from './test-inputs.mjs'

/** Undefined for a test that every gate runs. @param {string} file its path from the root. */
export function areaOf(file) {
  return Object.values(areas).find(({ tests }) =>
    tests.some((prefix) => file.startsWith(`test/full/${prefix}`)),
  )
}

/** The hash of each test's inputs, by file, for the tests that have an area. None outside a Git checkout. */
export function areaInputs(files) {
  if (!existsSync(join(root, '.git'))) return {}
  const hashes = {}
  for (const area of new Set(files.map(areaOf).filter(Boolean))) {
    const ofArea = hashOf(filesMatching([...commonInputs, ...area.inputs]))
    for (const file of files.filter((each) => areaOf(each) === area))
      hashes[file] = hashOf(withTestImports(file), ofArea).slice(0, 16)
  }
  return hashes
}

/** @returns the files that have passed with these inputs, and `onResult`, which updates the record. */
export function planAreas(inputs, recordFile = join(root, 'test', 'full', 'passed.json')) {
  const read = () => (existsSync(recordFile) ? JSON.parse(readFileSync(recordFile, 'utf8')) : {})
  const passed = read()
  const onResult = ({ file }, { failures, skipped }) => {
    if (inputs[file] === undefined) return
    // Another run may have written the file meanwhile.
    const record = { ...read(), [file]: failures.length + skipped.length === 0 ? inputs[file] : undefined }
    const files = Object.keys(record).filter((each) => existsSync(join(root, each)))
    writeFileSync(recordFile, `${JSON.stringify(record, files.sort(), 2)}\n`)
  }
  return { unchanged: Object.keys(inputs).filter((file) => passed[file] === inputs[file]), onResult }
}
