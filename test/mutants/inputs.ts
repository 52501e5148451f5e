// Prints, as JSON, a hash of each mutant's inputs: its record, the files that it patches and the file of its test.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { type Mutant, mutants, testFileOf } from './index.ts'
import { sourceUrl } from './patch.ts'

function hashOf(mutant: Mutant): string {
  const files = [...[mutant.patch].flat().map(({ file }) => new URL(file, sourceUrl)), testFileOf(mutant)]
  const inputs = JSON.stringify([mutant, files.map((file) => readFileSync(file, 'utf8'))])
  return createHash('sha256').update(inputs).digest('hex').slice(0, 16)
}

console.log(JSON.stringify(Object.fromEntries(mutants.map((mutant) => [mutant.name, hashOf(mutant)]))))
