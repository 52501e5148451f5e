// Puts the programs of app/ into a project that has installed one of the packages.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import type { TestNetwork } from '../../../src/client/testing/index.ts'
import strict from '../../vectors/ed25519-strict.json' with { type: 'json' }
import type { Platform } from './table.ts'

export const libraries = ['diseq', 'diseq-client'] as const
type Library = (typeof libraries)[number]

/** Long enough to start the helper threads. */
const backlogLength = 600

/** A program for `diseq`, changed to import `library` instead. Only `diseq` has `diseq/testing`. */
export function importing(library: Library, program: string): string {
  return program.replaceAll(/(?<=from ')diseq(?!\/testing)(?=['/])/g, library)
}

/** Writes the programs and their settings to `project`, and their CommonJS versions to its folder `require`. */
export function writePrograms(project: string, library: Library, network: TestNetwork): void {
  const genesis = readFileSync(network.genesisFile, 'utf8')
  const settings = Object.entries({ nodes: network.nodes, genesis, backlogLength, vectors: strict.vectors })
  const folder = join(import.meta.dirname, 'app')
  const programs = new Map(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  )
  programs.set(
    'settings.js',
    settings.map(([name, value]) => `export const ${name} = ${JSON.stringify(value)}`).join('\n'),
  )

  mkdirSync(join(project, 'require'), { recursive: true })
  writeFileSync(join(project, 'require', 'package.json'), '{"type":"commonjs"}')
  for (const [name, original] of programs) {
    const text = importing(library, original)
    writeFileSync(join(project, name), text)
    if (name.endsWith('.js'))
      writeFileSync(join(project, 'require', name), transformSync(text, { format: 'cjs' }).code)
  }
}

/** What a program reports if it starts once, applies each message once, and verifies with `signatures`. */
export function expectedReport(signatures: Platform['signatures']): string {
  const applied = Array.from({ length: backlogLength }, (_, index) => `applied ${index}`)
  const used = availableParallelism() > 1 ? signatures : signatures.replace(', threads', '')
  return ['started', ...applied, used, ''].join('\n')
}
