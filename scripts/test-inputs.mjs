// What the result of a test depends on: the files of test/ that it imports, and those that a manifest lists for it.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from './paths.mjs'

const variables = ['test/support/seed.ts', 'test/support/extent.ts']

/** A file and those of test/ that it imports, directly or through others. All paths are from the root. */
export function withTestImports(file) {
  const reached = new Set([file])
  for (const each of reached) {
    const text = readFileSync(join(root, each), 'utf8')
    for (const [, relative] of text.matchAll(/^(?:import|export|\}) (?:.* )?from '(\.[^']+)'$/gm)) {
      const imported = posix.join(posix.dirname(each), relative)
      // The match may be in a program that the test writes.
      if (imported.startsWith('test/') && existsSync(join(root, imported))) reached.add(imported)
    }
  }
  return [...reached]
}

/** Whether a soak run changes a test, because it imports the run's seed or extent. */
export function variesWithRun(file) {
  return withTestImports(file).some((each) => variables.includes(each))
}

/** The files of the working tree that match Git pathspecs.
 *  @throws if one matches nothing, since an input that was renamed would never trigger its test again. */
export function filesMatching(pathspecs) {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '--error-unmatch']
  return execFileSync('git', [...args, '--', ...pathspecs], { cwd: root, encoding: 'utf8', stdio: 'pipe' })
    .split('\0')
    .filter((path) => path !== '' && existsSync(join(root, path)))
}

/** SHA-256 of the paths and contents of files, and of any other JSON value. */
export function hashOf(files, other = null) {
  const contents = files.toSorted().map((path) => [path, readFileSync(join(root, path), 'base64')])
  return createHash('sha256')
    .update(JSON.stringify([other, contents]))
    .digest('hex')
}
