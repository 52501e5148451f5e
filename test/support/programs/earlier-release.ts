// The sources of an earlier release, taken from the repository's history.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { tempDir } from '../scope.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** The commits of the releases from which a network can upgrade to this checkout one node at a time, oldest first. */
export const upgradableReleases = {
  '0.2.0': '123d01bf3617a2380bfb58c3ea5699fcf636bf53',
  '0.3.0': '4c3071f777ddbbc4f62529d673de202635778720',
  '0.4.0': 'e7bfac14dd0582b89409285d91dd59baee755aee',
}
export const lastRelease = upgradableReleases['0.4.0']

type Version = keyof typeof upgradableReleases

interface Selection {
  /** The oldest release to test with. */
  readonly from?: Version
  /** The newest release to test with. */
  readonly to?: Version
  readonly skip?: string | false
}

/** Whether the history lacks the commit, as in a shallow clone or without git. */
export function isCommitMissing(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0
}

/** Declares a test for each upgradable release, or for those selected. Its body receives the folder of the unpacked release. */
export function testWithReleases(
  name: string,
  body: (t: TestContext, release: string) => Promise<void>,
  { from, to, skip = false }: Selection = {},
): void {
  const all = Object.keys(upgradableReleases) as Version[]
  for (const version of all.slice(from && all.indexOf(from), to && all.indexOf(to) + 1)) {
    const commit = upgradableReleases[version]
    const lacksCommit = isCommitMissing(commit) && `the history has no commit ${commit.slice(0, 7)}`
    test(`${name} (release ${version})`, { skip: lacksCommit || skip }, (t) => body(t, unpackRelease(commit)))
  }
}

/** Unpacks the release that a commit was, with its dependencies, and returns its folder. It is removed with the process. */
export function unpackRelease(commit: string): string {
  const folder = tempDir()
  const archive = join(folder, 'release.tar')
  execFileSync('git', ['archive', '--output', archive, commit, ':!test', ':!docs'], { cwd: root })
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
