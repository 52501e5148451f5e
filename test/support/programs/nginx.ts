// Debian's nginx, for tests of what stands behind it.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tempDir, type TestScope } from '../scope.ts'
import { type Child, spawn } from '../spawn.ts'

/** The reason to skip a test; false where nginx is installed. */
export const withoutNginx = spawnSync('nginx', ['-v']).status === 0 ? false : 'nginx is missing'

/** The nginx file of a page in docs/run/. */
export function nginxFileOf(page: string): string {
  const text = readFileSync(new URL(`../../../docs/run/${page}.md`, import.meta.url), 'utf8')
  return /```nginx\n([\s\S]*?)```/.exec(text)?.[1] ?? ''
}

/** Runs until the test ends. `http`: the content of the file's `http` section. It may not listen yet. */
export function startNginx(test: TestScope, http: string): Child {
  const home = tempDir(test)
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${home}/${name};`,
  )
  const main = `daemon off; master_process off; pid ${home}/pid; error_log stderr; events {}\n`
  writeFileSync(join(home, 'nginx.conf'), `${main}http {\naccess_log off; ${paths.join(' ')}\n${http}\n}\n`)
  return spawn(test, 'nginx', ['-p', home, '-e', 'stderr', '-c', join(home, 'nginx.conf')])
}
