// The sources of an earlier release, taken from the repository's history.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { tempDir } from '../scope.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))

export const lastRelease = '123d01bf3617a2380bfb58c3ea5699fcf636bf53'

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

/** Whether this checkout has installed every package that a release imports, in the same version. */
function hasDependenciesOf(release: string): boolean {
  const manifestIn = (folder: string) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const { dependencies, devDependencies } = manifestIn(release)
  const isInstalled = (name: string, version: unknown) => {
    const folder = join(root, 'node_modules', name)
    return existsSync(folder) && manifestIn(folder).version === version
  }
  const isImported = (name: string) =>
    spawnSync('grep', ['-rqF', '-e', `'${name}'`, '-e', `'${name}/`, 'src'], { cwd: release }).status !== 1
  return Object.entries({ ...dependencies, ...devDependencies }).every(
    ([name, version]) => isInstalled(name, version) || !isImported(name),
  )
}
