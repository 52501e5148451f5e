// A mutant is a deliberate bug, with the test that has to catch it.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Patch } from './patch.ts'

export interface Mutant {
  readonly name: string
  readonly patch: Patch | readonly Patch[]
  /** Title of a test or suite, or part of it, as written in exactly one file of the folders in `testFiles`. */
  readonly killedBy: string
}

const areas = join(import.meta.dirname, 'areas')
/** The default exports of all files in areas/. */
export const mutants: readonly Mutant[] = (
  await Promise.all(
    globSync('*.ts', { cwd: areas })
      .sort()
      .map((file) => import(`./areas/${file}`)),
  )
).flatMap((area) => area.default)

const testRoot = join(import.meta.dirname, '..')
/** Has the titles of conformance.test.ts. */
const cases = join(testRoot, 'conformance/cases.yaml')
const testFiles = globSync('{unit,protocol,simulation,full/cpu}/**/*.test.ts', { cwd: testRoot })
  .map((file) => join(testRoot, file))
  .map((path) => ({ path, text: readFileSync(path.endsWith('conformance.test.ts') ? cases : path, 'utf8') }))

/** Path of the file with the test that kills a mutant. @throws Error unless exactly one file has its title. */
export function testFileOf({ name, killedBy }: Mutant): string {
  const [path, ...others] = testFiles.filter(({ text }) => text.includes(killedBy)).map((file) => file.path)
  if (path === undefined) throw new Error(`${name}: no test is called "${killedBy}"`)
  if (others.length > 0)
    throw new Error(`${name}: "${killedBy}" occurs in ${[path, ...others].join(' and ')}`)
  return path
}
