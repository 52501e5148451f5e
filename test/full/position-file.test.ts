// `follow --cursor >> FILE` in real processes, of the CLI and of Python: full disks, kills, and two readers at once.
import assert from 'node:assert/strict'
import { chmodSync, chownSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { ChainNode, serverOf } from '../support/chain-node.ts'
import { commandFile } from '../support/command.ts'
import { chainOf } from '../support/proven-chain.ts'
import { lacksPython, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const chain = await chainOf(Array(6).fill(['log', 'log']), { validatorCount: 1 })
const url = await serverOf(new ChainNode(chain)).app.listen({ host: '127.0.0.1', port: 0 })
const programs = {
  diseq: [process.execPath, commandFile, 'follow', '--light', '--items'],
  Python: ['python3', pythonVerifier, 'follow'],
}
const hasPython = lacksPython() === false

function aFolder(t: TestContext) {
  const folder = tempDir(t)
  const [genesis, cursor, output] = ['genesis', 'cursor', 'output'].map((name) => join(folder, name))
  writeFileSync(genesis, chain.genesisText)
  const argsOf = (name: string, namespace = 'log') => [
    ...programs[name],
    ...['--genesis', genesis, '--namespace', namespace, '--node', url, '--cursor', cursor],
  ]
  const append = (name: string, before = '') =>
    runProgram(t, 'sh', ['-c', `${before} exec "$@" --to latest >> "$0"`, output, ...argsOf(name)])
  const lines = () => readFileSync(output, 'utf8').split('\n').slice(0, -1)
  return { folder, cursor, output, argsOf, append, lines }
}
const numbersOf = (lines: string[]) => [...new Set(lines.flatMap((line) => JSON.parse(line).number ?? []))]
const all = Array.from({ length: 12 }, (_, at) => at + 1)

for (const name of Object.keys(programs))
  describe(name, { concurrency: true, skip: name === 'Python' && !hasPython }, () => {
    it('a line that does not fit is taken back, and the next run misses none', async (t) => {
      const { append, lines, output } = aFolder(t)
      const full = await append(name, 'ulimit -f 9;')
      assert.notEqual(full.code, 0)
      assert.match(full.err, /too large/i)
      assert.match(readFileSync(output, 'utf8'), /\}\n$/)
      assert.equal((await append(name)).code, 0)
      assert.deepEqual(numbersOf(lines()), all)
    })

    it('no message is joined to a torn line', { skip: process.platform !== 'linux' }, async (t) => {
      const { append, lines, output } = aFolder(t)
      writeFileSync(output, '{"kind":"mess')
      assert.match((await append(name)).err, /ended with an incomplete line/)
      const [torn, ...rest] = lines()
      assert.deepEqual([torn, numbersOf(rest)], ['{"kind":"mess', all])
    })

    it('a second reader of a cursor file is refused until the first is killed', async (t) => {
      const { append, argsOf, cursor, folder, lines } = aFolder(t)
      const [program, ...args] = argsOf(name)
      const first = spawn(t, program, args)
      await first.waitForOutput(/"progress"/)
      await waitFor('the cursor is saved', () => existsSync(cursor))
      for (const second of hasPython ? Object.keys(programs) : [name]) {
        const { code, err } = await append(second)
        assert.match(err, /is in use by another reader/)
        assert.deepEqual([code, lines()], [1, []])
      }
      await first.stop('SIGKILL')
      // As after a power loss.
      writeFileSync(join(folder, '.cursor.lock', 'CURRENT'), 'damaged')
      const [successor, ...own] = argsOf('diseq')
      rmSync(cursor)
      await spawn(t, successor, own).waitForOutput(/"progress"/)
      assert.match((await append(name)).err, /is in use by another reader/)
    })

    it("after a run into a pipe, only the reader's own cursor or --allow-dropped-lines resumes", async (t) => {
      const { argsOf, append, cursor, lines } = aFolder(t)
      const pipe = async (...flags: string[]) => {
        const { out, err } = await runProgram(t, 'sh', ['-c', '"$@" | cat', 'sh', ...argsOf(name), ...flags])
        return { lines: out.split('\n').slice(0, -1), err }
      }
      // Progress alone needs no confirmation.
      const quiet = await runProgram(t, 'sh', [
        '-c',
        '"$@" | cat',
        'sh',
        ...argsOf(name, 'empty'),
        '--to',
        '3',
      ])
      assert.match(quiet.out, /"progress"/)
      assert.doesNotMatch(readFileSync(cursor, 'utf8'), /isUnconfirmed/)
      rmSync(cursor)
      const first = await pipe('--to', '3')
      assert.deepEqual(numbersOf(first.lines), all.slice(0, 6))
      for (const refused of hasPython ? Object.keys(programs) : [name]) {
        const { code, err } = await append(refused)
        assert.match(err, /cursor: .*the last run wrote to a pipe.*--allow-dropped-lines/)
        assert.deepEqual([code === 0, lines()], [false, []])
      }
      // The reader has failed after the first message.
      writeFileSync(cursor, JSON.stringify(JSON.parse(first.lines[0]).cursor))
      assert.deepEqual(numbersOf((await pipe('--to', '4')).lines), all.slice(1, 8))
      const allowed = await pipe('--to', '5', '--allow-dropped-lines')
      assert.deepEqual(numbersOf(allowed.lines), [9, 10])
      assert.doesNotMatch(allowed.lines.join() + readFileSync(cursor, 'utf8'), /isUnconfirmed/)
      assert.equal((await append(name)).code, 0)
      assert.deepEqual(numbersOf(lines()), [11, 12])
    })

    const skip = process.geteuid?.() !== 0 && 'needs root'
    it('root refuses a cursor file where another user could plant a symlink', { skip }, async (t) => {
      const { folder, cursor, append } = aFolder(t)
      chmodSync(folder, 0o777)
      assert.match((await append(name)).err, /a directory of root's/)
      chmodSync(folder, 0o755)
      chownSync(folder, 900, 900)
      assert.match((await append(name)).err, /run this as another user/)
      assert.equal(existsSync(cursor), false)
    })

    it('a reader stops if a process without the lock changes its cursor file', async (t) => {
      const { argsOf, cursor } = aFolder(t)
      const node = new ChainNode(chain)
      node.lie = (text) => {
        writeFileSync(cursor, 'of another reader')
        return text
      }
      const own = await serverOf(node).app.listen({ host: '127.0.0.1', port: 0 })
      const [program, ...args] = argsOf(name).map((arg) => (arg === url ? own : arg))
      const { code, err } = await runProgram(t, program, [...args, '--to', '6'])
      assert.match(err, /was changed by another process/)
      assert.deepEqual([code, readFileSync(cursor, 'utf8')], [1, 'of another reader'])
    })
  })

it('a position is kept for a pipe only with --items or --allow-dropped-lines', async (t) => {
  const { argsOf, cursor, output, lines } = aFolder(t)
  const plain = [...argsOf('diseq').filter((each) => each !== '--items'), '--to', 'latest']
  const run = (script: string, args: string[]) => {
    rmSync(cursor, { force: true })
    return runProgram(t, 'sh', ['-c', script, output, ...args])
  }
  // Without a pipe of the shell's, the output is the socket that Node connects.
  for (const [script, args] of [
    ['"$@" | cat', plain],
    ['"$@"', plain],
    ['"$@" | cat', plain.map((each) => each.replace(/^--cursor$/, '--checkpoint'))],
    ['"$@" --items | cat', plain.map((each) => each.replace(/^--cursor$/, '--checkpoint'))],
  ] as const) {
    const { out, err } = await run(script, [...args])
    assert.match(err, /would skip the lines .*--items.*--allow-dropped-lines/)
    assert.deepEqual([out, existsSync(cursor)], ['', false])
  }
  const headers = plain.filter((each) => each !== '--namespace' && each !== 'log')
  const refused = await run('"$@" | cat', headers.with(headers.indexOf('--cursor'), '--checkpoint'))
  assert.match(refused.err, /--checkpoint would skip the lines .*\(>> FILE\) or pass --allow-dropped-lines/)
  assert.deepEqual([refused.out, existsSync(cursor)], ['', false])
  for (const flags of ['--items', '--json --allow-dropped-lines']) {
    const { out } = await run(`"$@" ${flags} | cat`, plain)
    assert.deepEqual([numbersOf(out.trim().split('\n')), existsSync(cursor)], [all, true])
  }
  await run('"$@" --json >> "$0"', plain)
  assert.deepEqual(numbersOf(lines()), all)
  if (process.platform !== 'linux') return
  const journal = await run('JOURNAL_STREAM=$(stat -L -c %d:%i /proc/$$/fd/1) "$@" --json', plain)
  assert.deepEqual(numbersOf(journal.out.trim().split('\n')), all)
})
