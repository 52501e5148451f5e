// The shell of macOS reads pasted lines in its own way: it passes comments on, and refuses a `?` or `[` that fits no file.
// Each command of the manual is pasted into zsh and run by bash, where no program exists. Both have to call the same.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { root, stepsOf } from '../support/manual/steps.ts'
import { tempDir } from '../support/scope.ts'

const skip = spawnSync('zsh', ['--version']).status !== 0 && 'zsh is missing'
const folder = tempDir()

/** zsh as for a person, but it leaves the terminal of the tests alone. */
const shells = {
  bash: ['--norc'],
  zsh: ['-f', '-i', '--no-monitor', '--no-zle', '--no-prompt-sp', '--no-prompt-cr'],
}
// docs/guides/ethereum.md has the reader set WALLET.
const prelude = `PATH=/nowhere
WALLET=(--account relayer)
note() { local line; printf -v line '<%s>' "$@"; printf '%s\\n' "$line" >> "$HOME/calls"; }
command_not_found_handle() { note "$@"; }
command_not_found_handler() { note "$@"; }
kill() { note kill "$@"; }
`

/** Programs that the shell calls, with their arguments. Sorted, because those of a pipe run at once. */
function callsOf(shell: keyof typeof shells, text: string): string[] {
  for (const [, path = ''] of `> calls ${text}`.matchAll(/[<>] ([\w./-]+)/g)) {
    // A name that begins with a variable leaves only its folder here.
    const isFolder = path.endsWith('/')
    mkdirSync(join(folder, isFolder ? path : dirname(path)), { recursive: true })
    if (!isFolder) writeFileSync(join(folder, path), '')
  }
  const env = { PATH: process.env.PATH, HOME: folder }
  spawnSync(shell, shells[shell], { cwd: folder, env, input: `${prelude}${text}\nwait\n` })
  return readFileSync(join(folder, 'calls'), 'utf8').split('\n').filter(Boolean).sort()
}

test('zsh reads some pasted lines otherwise than bash', { skip }, () => {
  assert.deepEqual(callsOf('bash', 'npm start # four'), ['<npm><start>'])
  assert.deepEqual(callsOf('zsh', 'npm start # four'), ['<npm><start><#><four>'])
  assert.deepEqual(callsOf('zsh', 'curl host/blocks?from=1'), [])
})

test('no command of the manual is such a line', { skip }, () => {
  const pages = globSync(['*.md', '{docs,examples,bootstrap,spec,src}/**/*.md'], { cwd: root })
  const steps = pages.flatMap((page) => stepsOf(page)).filter((step) => step.kind === 'commands')
  assert(steps.length > 100)
  for (const { text, place } of steps) assert.deepEqual(callsOf('zsh', text), callsOf('bash', text), place)
})
