// Debian's nginx, for tests of what stands behind it.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'

/** The reason to skip a test; false where nginx is installed. */
export const withoutNginx = spawnSync('nginx', ['-v']).status === 0 ? false : 'nginx is missing'

/** The nginx file of a page in docs/. */
export function nginxFileOf(page: string): string {
  const text = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), 'utf8')
  return /```nginx\n([\s\S]*?)```/.exec(text)?.[1] ?? ''
}

/** Runs until the test ends. `http`: what stands in the file's section `http`. It may not listen yet. */
export function startNginx(test: TestContext, { folder, http }: { folder: string; http: string }): void {
  const home = join(folder, 'nginx')
  mkdirSync(home)
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${home}/${name};`,
  )
  const main = `daemon off; master_process off; pid ${home}/pid; error_log ${home}/errors; events {}\n`
  writeFileSync(join(home, 'nginx.conf'), `${main}http {\naccess_log off; ${paths.join(' ')}\n${http}\n}\n`)
  const nginx = spawn('nginx', ['-p', home, '-e', join(home, 'errors'), '-c', join(home, 'nginx.conf')], {
    stdio: 'inherit',
  })
  test.after(async () => {
    nginx.kill()
    if (nginx.exitCode === null) await once(nginx, 'exit')
  })
}
