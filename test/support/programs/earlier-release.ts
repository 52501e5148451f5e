// The sources of an earlier release, taken from the repository's history.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isLong } from '../extent.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'diseq-releases')

/** The commits of the releases from which a network can upgrade to this checkout one node at a time, oldest first. */
export const upgradableReleases = {
  '0.2.0': '123d01bf3617a2380bfb58c3ea5699fcf636bf53',
  '0.3.0': '4c3071f777ddbbc4f62529d673de202635778720',
  '0.4.0': '69c2212bfcec9df970e260801dcb1b8b06a1e3b8',
  '0.5.0': '90ab3b13b87971227d5c6ab59b29a50bf536e66d',
  '0.6.0': '1a89b2c1b3c5c6cce5eef9c9599e9b6f6059f6c4',
  '0.7.0': 'a010f784219a1a4ce0b16c0901b3d20834c265d5',
  '0.8.0': 'c5f2221df33ca812e37e9969a4803880201ff8eb',
}
export const lastRelease = upgradableReleases['0.8.0']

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

/** Declares a test with the newest of the selected releases, and in a soak run with each. Its body receives the folder of the
 *  unpacked release. */
export function testWithReleases(
  name: string,
  body: (t: TestContext, release: string) => Promise<void>,
  { from, to, skip = false }: Selection = {},
): void {
  const all = Object.keys(upgradableReleases) as Version[]
  const selected = all.slice(from && all.indexOf(from), to && all.indexOf(to) + 1)
  for (const version of isLong ? selected : selected.slice(-1)) {
    const commit = upgradableReleases[version]
    const lacksCommit = isCommitMissing(commit) && `the history has no commit ${commit.slice(0, 7)}`
    test(`${name} (release ${version})`, { skip: lacksCommit || skip }, (t) => body(t, unpackRelease(commit)))
  }
}

/** The folder of the release that a commit was, with its own dependencies. Tests share it, and must not change it. */
export function unpackRelease(commit: string): string {
  const release = join(cache, commit)
  if (existsSync(release)) return release
  mkdirSync(cache, { recursive: true })
  const unfinished = mkdtempSync(`${release}-`)
  try {
    const archive = join(unfinished, 'release.tar')
    execFileSync('git', ['archive', '--output', archive, commit, ':!test', ':!docs'], { cwd: root })
    execFileSync('tar', ['-xf', archive, '-C', unfinished])
    rmSync(archive)
    execFileSync('npm', ['ci', '--ignore-scripts'], { cwd: unfinished, stdio: 'inherit' })
    renameSync(unfinished, release)
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true })
    // Another test may have been faster.
    if (!existsSync(release)) throw error
  }
  return release
}
