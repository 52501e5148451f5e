import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Command } from 'commander'
import { explain } from '../../../src/cli/errors.ts'
import { makeProgram, runCli } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { setOfGenesis } from '../../../src/core/codec/index.ts'
import { flagNameOf, optionKeys } from '../../../src/state/home/config.ts'
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { StorageError } from '../../../src/state/storage/index.ts'
import { tempDir } from '../../support/scope.ts'

const scratch = tempDir()

/** Runs a command in this process. */
async function run(args: readonly string[], { input = '', env = {} } = {}) {
  const out: string[] = []
  const err: string[] = []
  const terminal: Terminal = {
    env,
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {
      yield new TextEncoder().encode(input)
    },
    untilStopped: () => ({ signal: Promise.resolve('SIGINT'), forced: new Promise(() => undefined) }),
  }
  const code = await runCli(args, terminal)
  return { code, out: out.join('\n'), err: err.join('\n') }
}

/** Expects exit code 2 and one line that matches. */
async function assertWrongUsage(args: readonly string[], line: RegExp, options = {}) {
  const { code, err } = await run(args, options)
  assert.match(err, line)
  assert.equal(err.split('\n').length, 1, err)
  assert.equal(code, 2)
}

test('help is a result; a call without a command shows it and is wrong', async () => {
  const help = await run(['--help'])
  assert.equal(help.code, 0)
  for (const name of [
    'devnet',
    'send',
    'status',
    'block',
    'keys',
    'genesis',
    'init',
    'testnet',
    'start',
    'check',
  ]) {
    assert.match(help.out, new RegExp(`^  ${name} `, 'm'))
    assert.equal((await run([name, '--help'])).code, 0)
  }
  assert.match(help.out, /^Run a node:\n {2}start /m)
  assert.doesNotMatch(help.out, /^Commands:/m)
  assert.equal((await run([])).code, 2)
})

test('help and the version come for whatever people type', async () => {
  const [help, sendHelp] = [await run(['--help']), await run(['send', '--help'])]
  assert.deepEqual(await run(['help']), help)
  assert.match(help.out, /^ {2}help \[command\] /m)
  for (const words of ['help send', 'send -h', 'SEND --help', 'help Send'])
    assert.deepEqual(await run(words.split(' ')), sendHelp, words)
  const resumeHelp = await run(['signing', 'resume', '--help'])
  assert.deepEqual(await run(['help', 'signing', 'resume']), resumeHelp)
  for (const word of ['-v', '-V', 'version']) assert.deepEqual(await run([word]), await run(['--version']))
  await assertWrongUsage(['help', 'sned'], /unknown command 'sned' \(Did you mean send\?\)/)
  await assertWrongUsage(['sned', '--help'], /unknown command 'sned' \(Did you mean send\?\)/)
  await assertWrongUsage(['signing', 'resmue', '-h'], /unknown command 'resmue' \(Did you mean resume\?\)/)
})

test('the help of start has the default of every option, and devnet has those that its nodes share', async () => {
  const start = await run(['start', '--help'])
  for (const key of optionKeys) {
    const [, text = ''] = start.out.split(`${flagNameOf(key)} <`)
    assert.match(text.split('\n  --')[0] ?? '', /\(default:\s/, key)
  }
  const { out } = await run(['devnet', '--help'])
  assert.match(out, /--cors-origins <origin\.\.\.>/)
  assert.doesNotMatch(out, /--http /)
  await assertWrongUsage(
    ['devnet', '--output', join(scratch, 'refused'), '--cors-origins', 'a.example'],
    /^diseq: --cors-origins: expected an origin such as/,
  )
})

test('every command takes --json', async () => {
  const ends = (command: Command): Command[] =>
    command.commands.length === 0 ? [command] : command.commands.flatMap(ends)
  const terminal = {} as Terminal
  const without = ends(await makeProgram({ terminal, exitCode: 0 }))
    .filter((command) => !command.options.some(({ long }) => long === '--json'))
    .map((command) => command.name())
  assert.deepEqual(without, [])
})

test('a call loads its own command alone', async () => {
  const namesFor = async (called?: string) => {
    const { commands } = await makeProgram({ terminal: {} as Terminal, exitCode: 0 }, called)
    return commands.map((command) => command.name())
  }
  const all = await namesFor()
  for (const name of all) assert.deepEqual(await namesFor(name), name === 'completion' ? all : [name])
})

test('the version is that of the package', async () => {
  const { version } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'))
  assert.deepEqual(await run(['--version']), { code: 0, out: version, err: '' })
})

test('wrong calls exit 2 with one line that says what to do', async () => {
  await assertWrongUsage(['statsu'], /^diseq: unknown command 'statsu' \(Did you mean status\?\)/)
  await assertWrongUsage(['status', '--nod', 'x'], /unknown option '--nod' \(Did you mean --node\?\)/)
  await assertWrongUsage(['status', '--node', 'localhost:1'], /Expected a URL such as http/)
  await assertWrongUsage(
    ['block', 'first'],
    /is invalid for argument 'height'\. Expected an integer from 0 to \d+; see --help$/,
  )
  await assertWrongUsage(['block'], /missing required argument 'height'/)
  await assertWrongUsage(['keys'], /required option '--home <dir>' not specified/)
  await assertWrongUsage(
    ['keys', '--home', scratch, '--power', '0'],
    /Expected an integer from 1 to 4294967295/,
  )
  await assertWrongUsage(
    ['testnet', '--output', scratch, '--fault-model', 'partial'],
    /Allowed choices are byzantine, crash, synchronous/,
  )
  await assertWrongUsage(
    ['testnet', '--output', join(scratch, 'fast'), '--fault-model', 'synchronous', '--delta-ms', '249'],
    /Expected an integer from 250 to 60000/,
  )
  await assertWrongUsage(
    ['testnet', '--output', join(scratch, 'crash'), '--fault-model', 'crash', '--delta-ms', '500'],
    /--delta-ms: applies only to the synchronous fault model, not crash/,
  )
  await assertWrongUsage(['start', '--home', join(scratch, 'none')], /not a node's home; create one with/)
  await assertWrongUsage(['check', '--home', join(scratch, 'none')], /not a node's home/)
  await assertWrongUsage(['send', 'a', '-'], /"-" \(standard input\) cannot be combined with/)
  await assertWrongUsage(['send', '--hex', 'abc'], /message 1: --hex expects pairs of hex digits/)
  await assertWrongUsage(['send', '--hex', '-'], /standard input, line 1: --hex expects pairs of hex/, {
    input: 'xy\n',
  })
  await assertWrongUsage(['send', '-'], /no messages on standard input/, { input: '\n\n' })
  await assertWrongUsage(['send'], /^diseq: nothing to send: pass a message/)
  await assertWrongUsage(['send', '--hex', '--file', 'x'], /--file sends raw bytes/)
  await assertWrongUsage(['send', '--file', 'x', '-'], /cannot be combined with/)
  await assertWrongUsage(
    ['send', '--namespace', 'x'.repeat(65), 'a'],
    /--namespace: expected 1 to 64 bytes, got 65/,
  )
})

test('no node at the address is a failure of one line, without a stack', async () => {
  // Nothing listens on port 9 of this machine ("discard"), or fetch refuses the port.
  const { code, err } = await run(['status', '--node', 'http://127.0.0.1:9'])
  assert.equal(code, 1)
  assert.match(err, /^diseq: http:\/\/127\.0\.0\.1:9 is unreachable \(.*\); start a node/)
  assert.equal(err.split('\n').length, 1)
})

test('a damaged database is named with what to do, in one line', async () => {
  const home = join(scratch, 'damaged', 'node0')
  await run(['testnet', '--output', join(scratch, 'damaged')])
  mkdirSync(join(home, 'database'))
  writeFileSync(join(home, 'database', 'CURRENT'), 'garbage')

  const { code, err } = await run(['start', '--home', home])

  assert.equal(code, 1)
  assert.match(
    err,
    /^diseq: .*is corrupted: .*; move the "database" directory \(and nothing else\) out of the home,/,
  )
  assert.equal(err.split('\n').length, 1)
})

test('the stack is shown with --log-level debug', async () => {
  const { err } = await run(['start', '--home', join(scratch, 'none'), '--log-level', 'debug'])
  assert.match(err, /\n {4}at /)
})

test('a home whose validator has a signer shows the key of the node alone', async () => {
  const home = join(scratch, 'with-signer')
  const record = JSON.parse((await run(['keys', '--home', home])).out)
  rmSync(join(home, 'keys', 'voting.seed'))
  const { code, out, err } = await run(['keys', '--home', home])
  assert.equal(code, 0, err)
  assert.match(err, /uses a remote signer/)
  assert.deepEqual(JSON.parse(out), { peerId: record.peerId, nodeKey: record.nodeKey })
})

test('operators make a network out of their records', async () => {
  const files = await Promise.all(
    ['a', 'b'].map(async (name) => {
      const { code, out, err } = await run(['keys', '--home', join(scratch, name), '--name', name])
      assert.equal(code, 0)
      assert.match(err, /Back them up/)
      const file = join(scratch, `${name}.json`)
      writeFileSync(file, out)
      return file
    }),
  )
  const again = await run(['keys', '--home', join(scratch, 'a'), '--name', 'a'])
  assert.equal(again.out, readFileSync(files[0] ?? '', 'utf8'))

  const genesis = await run(['genesis', '--chain', 'pair', '--validator', ...files])
  assert.equal(genesis.code, 0)
  assert.match(genesis.err, /tolerates 0 faulty\.\nWarning: the chain halts if a or b fails/)
  assert.match(genesis.err, /--set protocol=4, or later by a change request that every validator signs/)
  assert.match(genesis.err, /--set eraBlocks=N, or later by a change request\./)
  const choices = ['--fault-model', 'synchronous', '--delta-ms', '1000', '--set', 'protocol=4']
  const fixed = await run(['genesis', '--chain', 'pair', '--validator', ...files, ...choices])
  assert.match(fixed.err, /all parameters\.\nEras, .* --set eraBlocks=N\.\n/)
  const genesisFile = join(scratch, 'genesis.json')
  writeFileSync(genesisFile, `${genesis.out}\n`)

  const init = await run([
    'init',
    '--home',
    join(scratch, 'b'),
    '--genesis',
    genesisFile,
    '--http',
    '127.0.0.1:8099',
    '--json',
  ])
  assert.equal(init.code, 0)
  const { validatorIndex, genesisHash } = JSON.parse(init.out)
  assert.equal(validatorIndex, 1)
  assert.ok(genesis.err.includes(genesisHash))
  assert.match(readFileSync(join(scratch, 'b', 'config.yaml'), 'utf8'), /^http: 127\.0\.0\.1:8099$/m)
  const follower = await run(['init', '--home', join(scratch, 'c'), '--genesis', genesisFile])
  assert.match(follower.out, /as a follower/)
  await run(['keys', '--home', join(scratch, 'restored')])
  const restored = await run(['init', '--home', join(scratch, 'restored'), '--genesis', genesisFile])
  assert.match(restored.out, /not a genesis validator; it votes if/)
  assert.doesNotMatch(restored.out + restored.err, /follower|not vote/)
  assert.ok(follower.out.includes(`Genesis hash: ${genesisHash}`))
  await assertWrongUsage(
    ['init', '--home', join(scratch, 'c'), '--genesis', genesisFile],
    /already a node's home/,
  )
})

test('init takes a checkpoint of its own chain only, as mail delivers it', async () => {
  const { out } = await run(['keys', '--home', join(scratch, 'trusting')])
  const record = join(scratch, 'trusting.json')
  writeFileSync(record, out)
  const genesisFile = join(scratch, 'trusting-genesis.json')
  const printed = await run(['genesis', '--chain', 'trusted', '--validator', record])
  assert.match(printed.err, /with 1 validator\./)
  writeFileSync(genesisFile, printed.out)
  const genesis = readGenesisFile(genesisFile)
  const set = Buffer.from(setOfGenesis(genesis).bytes).toString('base64')
  const block = { height: 7, id: 'ab'.repeat(32), time: genesis.time + 7, from: 1, set }
  const fileOf = (fields: object) => {
    const path = join(scratch, 'checkpoint.json')
    const text = JSON.stringify({ type: 'diseq/1/checkpoint', genesis: genesis.hash, ...block, ...fields })
    writeFileSync(path, `Here it is:\n> ${text}\n`)
    return path
  }
  const init = (file: string) => [
    'init',
    '--home',
    join(scratch, 'trusting'),
    '--genesis',
    genesisFile,
    '--checkpoint',
    file,
  ]
  await assertWrongUsage(
    init(fileOf({ genesis: 'cd'.repeat(32) })),
    /this checkpoint belongs to another chain/,
  )
  await assertWrongUsage(init(fileOf({ height: 0 })), /the id of block 0 must be the genesis hash/)
  await assertWrongUsage(init(genesisFile), /this is a genesis file; expected a checkpoint/)
  const made = await run(init(fileOf({})))
  assert.match(made.out, /accept only block abab.* at height 7/)
  assert.equal(JSON.parse(readFileSync(join(scratch, 'trusting', 'checkpoint.json'), 'utf8')).height, 7)
})

test('a record that is there twice is refused with its file', async () => {
  const { out } = await run(['keys', '--home', join(scratch, 'twice')])
  const file = join(scratch, 'twice.json')
  writeFileSync(file, out)
  const { code, err } = await run(['genesis', '--chain', 'pair', '--validator', file, file])
  assert.equal(code, 1)
  assert.match(err, /twice\.json: has the same votingKey as .*twice\.json/)
  const missing = await run(['genesis', '--chain', 'pair', '--validator', join(scratch, 'no.json')])
  assert.match(missing.err, /no\.json: no such file/)
})

test('devnet refuses options that contradict its folder, and names both', async () => {
  const output = join(scratch, 'net')
  const made = await run(['testnet', '--output', output, '--validators', '2', '--json'])
  assert.equal(JSON.parse(made.out).nodes.length, 2)
  await assertWrongUsage(
    ['devnet', '--output', output, '--validators', '3'],
    /created with --validators 2, but --validators 3 was given/,
  )
})

test('an unknown key in the config of a home is named', async () => {
  const output = join(scratch, 'badconfig')
  await run(['testnet', '--output', output, '--validators', '1'])
  const file = join(output, 'node0', 'config.yaml')
  writeFileSync(file, 'htpp: 127.0.0.1:1\n')
  await assertWrongUsage(
    ['start', '--home', join(output, 'node0')],
    /config\.yaml: htpp: unknown option \(did you mean http\?\)/,
  )
})

test('files of another network in a home end a command with exit code 2', () => {
  const error = new StorageError('other-genesis', 'this home belongs to another network')
  assert.deepEqual(explain(error), { exitCode: 2, line: error.message })
})

test('a genesis that a restart cannot mend ends a start with exit code 2', async () => {
  const output = join(scratch, 'badgenesis')
  await run(['testnet', '--output', output, '--validators', '1'])
  const home = join(output, 'node0')
  const genesis = join(home, 'genesis.json')
  const text = readFileSync(genesis, 'utf8')
  writeFileSync(genesis, text.replace('"time"', '"tim"'))
  await assertWrongUsage(['start', '--home', home], /genesis\.json: genesis\.tim: unknown field$/)
  writeFileSync(genesis, text.replace(/"votingKey": "(\w+)"/, `"votingKey": "${'00'.repeat(32)}"`))
  await assertWrongUsage(['start', '--home', home], /votingKey: not a valid key$/)
})

test('a damaged signing record is given up by the command that its error names', async () => {
  const output = join(scratch, 'record')
  await run(['testnet', '--output', output, '--validators', '1'])
  const home = join(output, 'node0')
  for (const damage of ['', 'cut o', '{"record":"diseq-signing-record"} 0\n']) {
    writeFileSync(join(home, 'signing-record'), damage)
    const refused = await run(['start', '--home', home, '--log-level', 'silent'])
    assert.equal(refused.code, 1)
    assert.match(
      refused.err,
      /corrupted at line 1: .*Run "diseq signing resume" on this home; never restore a copy$/,
    )
    const { code, out } = await run(['signing', 'resume', '--home', home])
    assert.deepEqual([code, out.includes('signing will resume once peers')], [0, true])
    assert.match(readFileSync(join(home, 'signing-record'), 'utf8'), /"gap":{"name"/)
  }
})

test('a file in place of a folder, and a folder in place of a file, are named', async () => {
  const source = join(scratch, 'places')
  await run(['testnet', '--output', source, '--validators', '1'])
  const genesis = join(source, 'node0', 'genesis.json')
  for (const name of ['config.yaml', 'genesis.json']) {
    const home = join(scratch, `folder-${name}`)
    mkdirSync(join(home, name), { recursive: true })
    const { code, err } = await run(['init', '--home', home, '--genesis', genesis])
    assert.equal(code, 1)
    assert.ok(err.endsWith(`${name}: expected a file, but found a directory`), err)
  }
  const { err } = await run(['keys', '--home', join(genesis, 'home')])
  assert.match(err, /a directory, but found a file$/)
})
