// Mistakes of people who use the commands for the first time: each call works, or names its cause and the way on.
import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { chmodSync, copyFileSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { openHome } from '../../../src/node/process/open-home.ts'
import { tempDir } from '../../support/scope.ts'

const scratch = tempDir()
const network = join(scratch, 'my net')
const genesis = join(network, 'node0', 'genesis.json')
const { HOME: userFolder } = process.env

async function run(...args: readonly string[]) {
  const [out, err]: [string[], string[]] = [[], []]
  const code = await runCli(args, {
    // Nobody listens at this address, and no call here gets as far.
    env: { DISEQ_NODE: 'http://127.0.0.1:9' },
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => assert.fail('nothing starts'),
  })
  return { code, out: out.join('\n'), err: err.join('\n') }
}

before(async () => {
  process.env.HOME = scratch
  const { out } = await run('testnet', '--output', network, '--validators', '2')
  assert.ok(out.includes(`diseq start --home '${network}/node0'`), 'a command to copy')
})

after(() => {
  process.env.HOME = userFolder
})

test('a repeated option is accumulated, or refused', async () => {
  const { code, err } = await run('pool', '--json', '--json', '--limit', '1', '--limit', '2')
  assert.match(err, /--limit is given more than once, with different values/)
  assert.equal(code, 2)
  const nodes = ['--node', 'http://127.0.0.1:9', '--node', 'http://127.0.0.1:9/b']
  assert.doesNotMatch((await run('block', '1', ...nodes)).err, /more than once/)
})

test('a value without its option is named with the option', async () => {
  for (const [args, sentence] of [
    [['start', './node'], "unexpected argument './node': did you mean --home ./node?"],
    [['keys', 'a b'], "unexpected argument 'a b': did you mean --home 'a b'?"],
    [['init', genesis, '--home', 'x'], `did you mean --genesis '${genesis}'?`],
    [['status', 'http://127.0.0.1:9'], 'did you mean --node http://127.0.0.1:9?'],
    [['start', '--hom', 'x'], "unknown option '--hom' (did you mean --home?)"],
    [['send', '-hello'], 'unknown option \'-hello\': put "--" before arguments that start with "-"'],
  ] as const) {
    const { code, err } = await run(...args)
    assert.ok(err.includes(sentence), err)
    assert.equal(code, 2)
  }
})

test('a folder that is no home names the home that is meant', async () => {
  const home = `'${join(network, 'node0')}'`
  for (const path of [network, genesis]) {
    for (const command of ['start', 'check', 'inspect']) {
      const { code, err } = await run(command, '--home', path)
      assert.ok(err.endsWith(`not a node's home; did you mean --home ${home}?`), err)
      assert.equal(code, 2)
    }
  }
})

test('a genesis that was put into the folder first belongs to the home that is made there', async () => {
  const home = join(scratch, 'put')
  mkdirSync(home)
  const there = join(home, 'genesis.json')
  copyFileSync(genesis, there)
  const early = await run('start', '--home', home)
  assert.match(early.err, /not a node's home; create one with "diseq init /)
  const made = await run('init', '--home', home, '--genesis', there)
  assert.equal(made.code, 0, made.err)
  assert.ok(existsSync(join(home, 'keys')))
  const again = await run('init', '--home', home, '--genesis', there)
  assert.match(again.err, /this directory is already a node's home/)
})

test('a genesis from a pipe is read like a file, and an empty pipe is called empty', async () => {
  for (const [source, code, message] of [
    [genesis, 0, /Generated new keys/],
    ['/dev/null', 2, /the file is empty/],
  ] as const) {
    const pipe = join(scratch, `pipe${code}`)
    execFileSync('mkfifo', [pipe])
    execFile('sh', ['-c', 'cat "$0" > "$1"', source, pipe], { timeout: 60_000 })
    const made = await run('init', '--home', join(scratch, `piped${code}`), '--genesis', pipe)
    assert.equal(made.code, code, made.err)
    assert.match(made.err, message)
  }
})

test('the synchronous model refuses a block interval, and the others one above 500 ms', async () => {
  const [output, home] = [join(scratch, 'synchronous'), join(scratch, 'paced')]
  await run('testnet', '--output', output, '--fault-model', 'synchronous')
  const init = (file: string, ms: string) =>
    run('init', '--home', home, '--genesis', file, '--block-interval-ms', ms)
  const refusal = /blockIntervalMs: must be 0 in the synchronous fault model/
  const node = { home: join(output, 'node0'), config: { blockIntervalMs: 1 } }
  await assert.rejects(openHome(node as never), refusal)
  assert.match((await init(join(node.home, 'genesis.json'), '1')).err, refusal)
  assert.match((await init(genesis, '501')).err, /--block-interval-ms: .*500/)
  assert.equal((await init(genesis, '500')).code, 0)
})

test('a home that this user may not read is not taken for a missing one', async (t) => {
  const home = join(scratch, 'closed')
  assert.equal((await run('init', '--home', home, '--genesis', genesis)).code, 0)
  const commands = [['start'], ['check'], ['signing', 'resume']]
  // This also loads the commands' modules, which the other user below may not be allowed to read.
  for (const command of commands)
    assert.match(
      (await run(...command, '--home', `${home}-missing`)).err,
      /not a node's home|genesis file not found/,
    )
  chmodSync(home, 0o000)
  // Root may read everything.
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(65_534)
  t.after(() => {
    if (isRoot) process.seteuid?.(0)
    chmodSync(home, 0o700)
  })
  for (const command of commands) {
    const { code, err } = await run(...command, '--home', home)
    assert.match(err, /closed\/genesis\.json: permission denied/)
    assert.equal(code, 1)
  }
})

test('a link to a missing file is an error, not the absence of the file', async () => {
  const home = join(scratch, 'half-linked')
  assert.equal((await run('init', '--home', home, '--genesis', genesis)).code, 0)
  const config = join(home, 'config.yaml')
  rmSync(config)
  symlinkSync('/nowhere/config.yaml', config)
  const { code, err } = await run('start', '--home', home)
  assert.match(err, /config\.yaml: no such file/)
  assert.equal(code, 1)
})

test('a check names the damaged database where it is, also behind a link', async () => {
  const [home, data] = [join(scratch, 'checked'), join(scratch, 'disk', 'data')]
  assert.equal((await run('init', '--home', home, '--genesis', genesis)).code, 0)
  mkdirSync(data, { recursive: true })
  writeFileSync(join(data, 'CURRENT'), 'damaged')
  symlinkSync(data, join(home, 'database'))
  const { code, out } = await run('check', '--home', home)
  assert.equal(code, 1)
  assert.match(out, /a running node repairs most damage by itself\. If it does not, stop it, rename/)
  assert.ok(out.includes(`rename the directory ${data} to ${data}.damaged and start the node`), out)
})

test('keys that are to be encrypted are not made without a passphrase', async (t) => {
  const empty = join(scratch, 'no-passphrase')
  writeFileSync(empty, '\n')
  process.env.DISEQ_PASSPHRASE_FILE = empty
  t.after(() => delete process.env.DISEQ_PASSPHRASE_FILE)
  const home = join(scratch, 'encrypted')
  const { code, err } = await run('keys', '--encrypt', '--home', home)
  assert.deepEqual([code, existsSync(home)], [2, false])
  assert.match(err, /a passphrase is required/)
})

test('an option that does nothing is named, and the command runs', async () => {
  const id = 'ab'.repeat(32)
  for (const [args, sentence] of [
    [['send', 'x', '--wait-timeout', '5'], '--wait-timeout has no effect without --wait or --seller.'],
    [
      ['proof', id, '--blocks', '2'],
      '--blocks has no effect without --namespace or --namespaces or --headers.',
    ],
    [['proof', '--namespace', 'x', '--height', '1', '--trie'], '--trie has no effect without a message id.'],
  ] as const) {
    const { code, err } = await run(...args, '--node', 'http://127.0.0.1:9')
    assert.equal(code, 1)
    assert.match(err, /^(--.*)\ndiseq: http:\/\/127\.0\.0\.1:9:? is unreachable/)
    assert.equal(err.split('\n')[0], sentence)
  }
})

test('control characters and direction marks of names and paths stay text in all output', async () => {
  const home = join(scratch, 'a\u009b31m\u202eb')
  const made = await run('init', '--home', home, '--genesis', genesis)
  assert.match(made.out, /a\\u009b31m\\u202eb as a follower of/)
  const { out, err } = await run('keys', '--home', home, '--name', 'x\u007f\u202ey')
  assert.match(err, /Using the existing keys in .*a\\u009b31m\\u202eb\/keys/)
  assert.match(out, /"x\\u007f\\u202ey"/)
  assert.equal(JSON.parse(out).name, 'x\u007f\u202ey')
})

test('options are known in any letter case, and values stay as they are', async () => {
  const { code, out, err } = await run('keys', '--Home', join(scratch, 'K'), '--NAME= Anna ')
  assert.equal(code, 0, err)
  assert.match(out, /"name": "Anna"/)
  assert.ok(existsSync(join(scratch, 'K', 'keys')))
  assert.match((await run('keys', '--home', join(scratch, 'K'), '--name', '--NAME')).out, /"name": "--NAME"/)
})

test('a leading ~ that no shell replaced is the folder of the user', async () => {
  for (const args of [['--home=~/one'], ['--home', '~/two']])
    assert.equal((await run('keys', ...args)).code, 0)
  assert.ok(existsSync(join(scratch, 'one', 'keys')) && existsSync(join(scratch, 'two', 'keys')))
  assert.equal(existsSync('~'), false)
  const made = await run('init', '--home', '~/one', '--genesis', '~/my net/node0/genesis.json')
  assert.equal(made.code, 0, made.err)
  assert.ok(made.out.includes(`diseq start --home ${scratch}/one`))
})

test('a folder in place of the file to send is named', async () => {
  mkdirSync(join(scratch, 'folder'))
  const { err } = await run('send', '--file', join(scratch, 'folder'))
  assert.ok(err.endsWith('folder: expected a file, but found a directory'), err)
})
