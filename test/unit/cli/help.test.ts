// The help of every command: its width, the order of its options, and its example.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import type { Command } from 'commander'
import { shownCommands } from '../../../src/cli/command.ts'
import { pathOf } from '../../../src/cli/help.ts'
import { helpExamples } from '../../../src/cli/help-examples.ts'
import { makeProgram, runCli } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'

const withChildren = (command: Command): Command[] => [
  command,
  ...shownCommands(command).flatMap(withChildren),
]
const allCommands = async () =>
  withChildren(await makeProgram({ terminal: { env: {} } as Terminal, exitCode: 0 }))
const paths = (await allCommands()).map(pathOf)

async function helpOf(path: string, screen: Partial<Terminal> = {}): Promise<string> {
  const out: string[] = []
  const terminal = { env: {}, print: (line: string) => out.push(line), note: assert.fail, ...screen }
  assert.equal(await runCli([...path.split(' ').slice(1), '--help'], terminal as Terminal), 0)
  return out.join('\n')
}

const widthOf = (text: string) => Math.max(...text.split('\n').map(({ length }) => length))
const wordsOf = (text: string) => text.replaceAll('\\\n', '').split(/\s+/)

test('every help fits the terminal, or 80 columns without one, and loses no word', async () => {
  for (const path of paths) {
    const usual = await helpOf(path)
    assert(widthOf(usual) <= 80, usual)
    for (const columns of [60, 132]) {
      const help = await helpOf(path, { columns })
      assert(widthOf(help) <= columns, help)
      assert.deepEqual(wordsOf(help), wordsOf(usual))
    }
  }
})

test('help uses a wide terminal, and COLUMNS where there is none', async () => {
  const width = async (screen: Partial<Terminal>) => widthOf(await helpOf('diseq start', screen))
  assert.equal(await width({ columns: 132, env: { COLUMNS: '100' } }), 132)
  assert.equal(await width({ env: { COLUMNS: '100' } }), 100)
  for (const COLUMNS of ['', '0', 'wide']) assert.equal(await width({ columns: 0, env: { COLUMNS } }), 80)
})

test('the usual options come first, and those of all commands last', async () => {
  const flagsOf = async (path: string) => (await helpOf(path)).match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm) ?? []
  assert.deepEqual((await flagsOf('diseq devnet')).slice(0, 2), ['--output', '--validators'])
  const send = await flagsOf('diseq send')
  assert.deepEqual(send.slice(0, 2), ['--namespace', '--wait'])
  assert.deepEqual(send.slice(-3), ['--json', '--log-level', '--help'])
})

/** The arguments with which bash calls `diseq` for these lines. */
function callsIn(example: string): string[][] {
  const key = 'ab'.repeat(32)
  const script = `diseq() { printf '%s\\t' diseq "$@"; echo; }; systemctl() { :; }
${example.replace(/[<>] [\w.]+$/gm, '')}`
  const env = { PATH: process.env.PATH, ID: key, SELLER: key, NODE_KEY: key, PEER_ID: 'peer' }
  const lines = execFileSync('bash', ['--norc', '-euc', script], { env, encoding: 'utf8' }).split('\t\n')
  return lines.slice(0, -1).map((line) => line.split('\t'))
}

test('every help ends with an example, which its command accepts as a shell passes it', async () => {
  for (const path of paths) {
    const [, example] = /\nExample:\n((?: {2}.*\n?)+)$/.exec(await helpOf(path)) ?? []
    assert(example !== undefined, `add an example for "${path}" to src/cli/help-examples.ts`)
    for (const words of callsIn(example).filter(([, name]) => name !== 'help')) {
      const line = `${words.join(' ')} `
      assert(line.startsWith(`${path} `), line)
      const command = (await allCommands()).findLast((each) => line.startsWith(`${pathOf(each)} `))
      assert(command?.commands.length === 0, line)
      const { operands, unknown } = command.parseOptions(words.slice(pathOf(command).split(' ').length))
      assert.deepEqual(unknown, [], line)
      const expected = command.registeredArguments
      assert(operands.length >= expected.filter(({ required }) => required).length, line)
      assert(operands.length <= expected.length || expected.at(-1)?.variadic, line)
      for (const { long = '', envVar } of command.options.filter(({ mandatory }) => mandatory))
        assert(words.includes(long) || example.includes(`export ${envVar}=`), `${line}lacks ${long}`)
    }
  }
  assert.deepEqual(
    Object.keys(helpExamples).filter((path) => !paths.includes(path)),
    [],
  )
})
