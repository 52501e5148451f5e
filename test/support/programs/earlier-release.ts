// The sources of an earlier release, taken from the repository's history.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { tempDir } from '../scope.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))

export const lastRelease = '1479cd204dc58a7d6aa654c65ad1ff879aaab644'

/** Whether the history lacks the commit, as in a shallow clone or without git. */
export function isCommitMissing(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0
}

/** Unpacks the release that a commit was, with its dependencies, and returns its folder. It is removed with the process. */
export function unpackRelease(commit: string): string {
  const folder = tempDir()
  const archive = join(folder, 'release.tar')
  execFileSync('git', ['archive', '--output', archive, commit, 'src', 'package.json', 'package-lock.json'], {
    cwd: root,
  })
  const release = join(folder, 'release')
  mkdirSync(release)
  execFileSync('tar', ['-xf', archive, '-C', release])
  // Most releases have the dependencies of the one before.
  if (hasDependenciesOf(release)) symlinkSync(join(root, 'node_modules'), join(release, 'node_modules'))
  else execFileSync('npm', ['ci', '--ignore-scripts'], { cwd: release, stdio: 'inherit' })
  return release
}

/** Whether this checkout has installed every package that a release imports, in the same version. Releases differ in which of
 *  them they list as `devDependencies`. */
function hasDependenciesOf(release: string): boolean {
  const read = (folder: string): Record<string, string> => {
    const { dependencies, devDependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    return { ...dependencies, ...devDependencies }
  }
  const installed = read(root)
  const isImported = (name: string) =>
    spawnSync('grep', ['-rqF', '-e', `'${name}'`, '-e', `'${name}/`, 'src'], { cwd: release }).status !== 1
  return Object.entries(read(release)).every(
    ([name, version]) => installed[name] === version || !isImported(name),
  )
}
