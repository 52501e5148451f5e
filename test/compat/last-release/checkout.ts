// A checkout of the last release with this checkout's packages in place of its own. Its tests, examples and manual are as
// released, except for the given edits. Its src/ stays for the test harness, which builds chains and fake nodes from it.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { lastRelease, unpackRelease } from '../../support/programs/earlier-release.ts'
import { tempDir, type TestScope } from '../../support/scope.ts'
import type { Edit } from './edits.ts'
// Builds dist/.
import '../../support/command.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
/** The sources of the package's entry points, as tests import them. */
const publicEntries = /(?<=\.\.\/)src\/(client|client\/consumer|proofs)\/index\.ts/g
/** The entry points that have moved into client/ since. */
const movedEntries = /(?<=\.\.\/)src\/(ethereum|sealed|testing|tls)\/index\.ts/g
/** The main entry point, and the modules that only it exports. */
const mainEntry = /(?<=\.\.\/)src\/(client\/(connect|sqlite)\/)?index\.ts/g
/** The private Python modules that have moved since, with their new names. */
const movedModules: Readonly<Record<string, string>> = {
  _background: '_runtime.background',
  _connections: '_transport.connections',
  _failover: '_transport.failover',
  _outcomes: '_replica.outcomes',
  _positions: '_proofs.positions',
  _proofs: '_proofs.proofs',
  _reading: '_reading.reading',
  _replica: '_replica.replica',
  _replica_core: '_replica.core',
  _replica_keys: '_replica.keys',
  _sending: '_sending.sending',
  _waiting: '_sending.waiting',
  _writer: '_sending.writer',
}

export function lastReleaseWithTodaysPackages(scope: TestScope, edits: readonly Edit[]): string {
  const folder = tempDir(scope)
  const archive = join(tempDir(scope), 'release.tar')
  execFileSync('git', ['archive', '--output', archive, lastRelease], { cwd: root })
  execFileSync('tar', ['-xf', archive, '-C', folder])
  symlinkSync(join(unpackRelease(lastRelease), 'node_modules'), join(folder, 'node_modules'))
  for (const { file, from, to } of edits) {
    const parts = readFileSync(join(folder, file), 'utf8').split(from)
    assert.equal(parts.length, 2, `${file} must have this once: ${from}`)
    writeFileSync(join(folder, file), parts.join(to))
  }
  useTodaysJavaScript(folder)
  useTodaysPython(folder)
  return folder
}

function useTodaysJavaScript(folder: string): void {
  symlinkSync(join(root, 'dist'), join(folder, 'dist'))
  // Today's `exports` resolve the package's own name in examples and guides. The release's src/ keeps its own `#crypto`.
  const [released, current] = [folder, root].map((base) =>
    JSON.parse(readFileSync(join(base, 'package.json'), 'utf8')),
  )
  const imports = { ...current.imports, '#crypto': released.imports['#crypto'] }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...current, imports }))
  // The release's tests would otherwise rebuild dist/ from its sources.
  writeFileSync(join(folder, 'scripts/build.mjs'), 'export const isBuilt = () => true, build = () => {}\n')
  rewrite(folder, 'test/**/*.{ts,mjs}', publicEntries, 'dist/$1/index.js')
  rewrite(folder, 'test/**/*.{ts,mjs}', movedEntries, 'dist/client/$1/index.js')
  rewrite(folder, 'test/**/*.{ts,mjs}', mainEntry, 'dist/index.js')
  // `abandonSends` knows only the clients of its own module.
  rewrite(folder, 'test/**/*.ts', /(?<=\.\.\/)src\/client\/client\.ts/g, 'dist/client/client.js')
}

function useTodaysPython(folder: string): void {
  const packageFiles = (base: string) => readdirSync(join(base, 'python')).filter((name) => name !== 'tests')
  for (const name of packageFiles(folder)) rmSync(join(folder, 'python', name), { recursive: true })
  for (const name of packageFiles(root).filter((name) => !name.startsWith('.')))
    cpSync(join(root, 'python', name), join(folder, 'python', name), { recursive: true })
  const tests = 'python/tests/*.py'
  rewrite(folder, tests, /(?<=diseq\.)_\w+/g, (name) => movedModules[name] ?? name)
  rewrite(folder, tests, /_verifier\.consumer(?= import time_of)/g, '_verifier.periods')
  rewrite(folder, tests, /_verifier\.follow_command(?= import time_option)/g, '_verifier.options')
  rewrite(
    folder,
    tests,
    /^ {4}_mistakes,\n([^)]*\))/gm,
    '$1\nfrom diseq._sending import mistakes as _mistakes',
  )
  rewrite(folder, tests, /, _submission$/gm, '; from diseq._sending import submission as _submission')
  // `to_json` now returns text instead of a dict.
  rewrite(folder, tests, /(?<=json\.dumps\(\[)to_json\(each\)/g, 'json.loads(to_json(each))')
  // Private modules may go. That must fail only the tests that use them.
  rewrite(folder, tests, /^from diseq\._.*$/gm, 'try: $&\nexcept ImportError: pass')
}

function rewrite(
  folder: string,
  files: string,
  from: RegExp,
  to: string | ((match: string) => string),
): void {
  for (const path of globSync(files, { cwd: folder }).map((file) => join(folder, file)))
    writeFileSync(path, readFileSync(path, 'utf8').replace(from, to as string))
}
