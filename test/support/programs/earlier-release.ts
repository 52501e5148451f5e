// The sources of an earlier release, taken from the repository's history.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'diseq-releases')

/** The commit of the release from which a network upgrades to this checkout one node at a time: 0.10.0. */
export const lastRelease = '2705e61107f018a496b42bf47dc06550715d9c1a'

/** Whether the history lacks the commit, as in a shallow clone or without git. */
export function isCommitMissing(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0
}

/** Declares a test whose body receives the folder of the last release. */
export function testWithLastRelease(
  name: string,
  body: (t: TestContext, release: string) => Promise<void>,
  { skip = false }: { readonly skip?: string | false } = {},
): void {
  const lacksCommit = isCommitMissing(lastRelease) && `the history has no commit ${lastRelease.slice(0, 7)}`
  test(name, { skip: lacksCommit || skip }, (t) => body(t, unpackRelease(lastRelease)))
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
