// accounts.yaml as people type it, and as `diseq accounts` writes it.
import assert from 'node:assert/strict'
import { chmodSync, chownSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Alias } from 'yaml'
import { Accounts, tokenHashOf } from '../../../../src/state/accounts/index.ts'
import { makeDump } from '../../../../src/cli/commands/debug/debug-dump.ts'
import { newAccountsText, readAccountsFile } from '../../../../src/state/home/accounts-file.ts'
import { loadConfig } from '../../../../src/state/home/config.ts'
import { recordGuards } from '../../../../src/state/home/guards.ts'
import { homePaths } from '../../../../src/state/home/home-paths.ts'
import { defaultTestnetOptions, makeTestnet } from '../../../../src/state/home/testnet.ts'
import { tokenOf, tokensOf } from '../../../support/accounts.ts'
import { diseq } from '../../../support/operators.ts'
import { tempDir } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'

const peer = '12D3KooWRwiaj1fwS7brAgqnni5swAg1oM23khWjBX43hjHR4iNg'
const [hash = ''] = tokensOf('s3cret').tokens
const acmeOf = (fields: string) => readAccountsFile(`accounts:\n  acme:\n    ${fields}`, 'a').accounts?.acme

test('sizes, tokens, namespaces and indentation are read as people type them', () => {
  const sizes = {
    '20GB': 2e10,
    '20 GiB': 20 * 2 ** 30,
    '1.5\u00a0tb': 1.5e12,
    '5M': 5e6,
    '20_000': 2e4,
    '1e9': 1e9,
    '0': 0,
    '"7 bytes"': 7,
  }
  for (const [text, bytes] of Object.entries(sizes))
    assert.equal(acmeOf(`bytesPerDay: ${text}`)?.bytesPerDay, bytes)
  for (const text of [
    `["${hash} "]`,
    hash.toUpperCase(),
    `[ “${hash}”\u200b ]`,
    `\n      - ${tokenOf('s3cret')} `,
  ])
    assert.deepEqual(acmeOf(`bytesPerDay: Unlimited\n    tokens: ${text}`), { tokens: [hash] })
  assert.deepEqual(acmeOf(`{ bytesPerDay: 0, tokens: [${'1'.repeat(64)}] }`)?.tokens, ['1'.repeat(64)])
  assert.deepEqual(acmeOf('namespaces: [0x00ab, 007, no, acme/*]')?.namespaces, [
    '0x00ab',
    '007',
    'no',
    'acme/*',
  ])
  assert.deepEqual(acmeOf('namespaces: "a, b"')?.namespaces, ['a, b'])
  const tabs = `accounts:\n\tacme: &a\n\t\tbytesPerDay: 0\n\t\tread:\tALL\t# ours\n\tbolt: *a\n\tcleo: { bytesPerDay: 0, read: all, peers: /ip4/192.0.2.1/tcp/1/p2p/${peer} }`
  const all = { bytesPerDay: 0, read: 'all' }
  assert.deepEqual(readAccountsFile(tabs, 'a').accounts, {
    acme: all,
    bolt: all,
    cleo: { ...all, peers: [peer] },
  })
})

test('an entry merges plans, and its own fields take precedence', () => {
  const text = `x-small: &small { bytesPerDay: 1kB, read: none }
x-large: &large { <<: *small, bytesPerDay: 1GB }
anonymousClients: { <<: *small }
accounts:
  acme: { read: all, <<: *large }
  bolt: { <<: [*small, *large] }`
  const small = { bytesPerDay: 1_000, read: 'none' }
  assert.deepEqual(readAccountsFile(text, 'a'), {
    anonymousClients: small,
    accounts: { acme: { bytesPerDay: 1e9, read: 'all' }, bolt: small },
  })
})

test('aliases and merges are resolved once each', (t) => {
  const resolve = t.mock.method(Alias.prototype, 'resolve')
  // Reading a merged entry at every use would take 2^60 steps.
  const plans = Array.from({ length: 60 }, (_, at) => `x-${at + 1}: &p${at + 1} { <<: [*p${at}, *p${at}] }\n`)
  const text = `x-0: &p0 { bytesPerDay: 0 }\n${plans.join('')}accounts: { acme: *p60 }`
  assert.deepEqual(readAccountsFile(text, 'a').accounts, { acme: { bytesPerDay: 0 } })
  assert.equal(resolve.mock.callCount(), 0)
})

test('an unclear file is refused with its line and the cause, and without any token', () => {
  const acme = 'accounts:\n  acme:\n    '
  const refused: Record<string, RegExp> = {
    '': /line 1: .* it is empty/,
    '# a comment\n': /line 1: .* it is empty/,
    'accounts:\n': /line 1: the file has no entries/,
    'anonymousClients:\naccounts: {}': /line 1: anonymousClients: expected lines/,
    'anonymousClient: { bytesPerDay: 0 }': /line 1: .*did you mean anonymousClients/,
    'anonymousPeers: { namespaces: [a] }': /line 1: anonymousPeers has no field namespaces/,
    'accounts:\n  anonymousPeers: { bytesPerDay: 0 }': /line 2: anonymousPeers belongs at the top level/,
    'accounts:\n  a: {}\n  a: {}': /line 3: a appears twice/,
    'accounts: {}\n---\naccounts: {}': /line 2: /,
    'accounts:\n  a: &a { <<: *a }': /line 2: a: << merges an entry into itself/,
    'accounts:\n  a: { <<: *plan }': /line 2: this alias has no anchor/,
    'x-a: &a { a: {} }\naccounts: *a': /line 2: .*not by an alias/,
    'x-a: &a { a: {} }\naccounts: { <<: *a }': /line 2: an account's name/,
    'x-a: &a { read: all }\nanonymousPeers: { <<: *a }': /line 1: anonymousPeers has no field read/,
    [`${acme}namespace: [a]`]: /line 3: .*did you mean namespaces/,
    [`${acme}namespaces:`]: /line 3: acme: namespaces: expected/,
    [`${acme}namespaces: [a/*/b]`]: /line 3: .*only at the end/,
    [`${acme}namespaces: a/*, b/*`]: /line 3: .*only at the end/,
    [`${acme}namespaces: orders, invoices`]: /line 3: .*looks like several names/,
    [`${acme}namespaces: orders invoices`]: /line 3: .*looks like several names/,
    [`${acme}namespaces:\n      - orders,invoices`]: /line 4: .*looks like several names/,
    [`${acme}namespaces:\n      - orders\n       - invoices`]: /line 4: .*looks like several names/,
    [`${acme}namespaces:\n      - orders\n       -invoices`]: /line 4: .*looks like several names/,
    [`${acme}namespaces:\n      - orders - invoices`]: /line 4: .*looks like several names/,
    [`${acme}namespaces: [orders\n      invoices]`]: /line 3: .*looks like several names/,
    [`${acme}namespaces: |\n      orders\n      invoices`]: /line 3: .*looks like several names/,
    [`${acme}bytesPerDay: 1.000`]: /line 3: .*without a thousands separator/,
    [`${acme}bytesPerDay: 20.000 MB`]: /line 3: .*without a thousands separator/,
    [`${acme}bytesPerDay: -1`]: /line 3: .*expected a size/,
    [`${acme}bytesPerDay: 1,5GB`]: /line 3: .*expected a size/,
    [`${acme}bytesPerDay:\n    read: all`]: /line 3: .*expected a size/,
    [`${acme}read: own`]: /line 3: .*requires namespaces/,
    [`${acme}peers: [${peer}]`]: /line 3: .*requires "read: all"/,
    [`${acme}tokens: [diseq_s3cret]`]: /line 3: .*SHA-256/,
    [`${acme}tokens: [${tokenOf('s3cret')}`]: /line 3: /,
    [`${acme}${tokenOf('s3cret')}: x`]: /line 3: acme has no field/,
    [`${acme}{ bytesPerDay: 0, tokens: [${hash}] }\n  bolt:\n    tokens: [${hash}]`]:
      /line 5: .*already belongs to acme/,
    [`${acme}read: all`]: /line 3: acme does not say whether it may write.* add "bytesPerDay: 0"/,
    [`${acme}monitor: on`]: /line 3: acme does not say whether it may write/,
    [`${acme}tokens: [${hash}]`]: /line 3: acme does not say whether it may write/,
    'anonymousClients: { read: all }': /line 1: anonymousClients does not say whether it may write/,
    [`${acme}{ bytesPerDay: unlimited, burstBytes: 1MB }`]: /line 3: .*burstBytes requires bytesPerDay/,
    [`${acme}{ bytesPerDay: 1GB, burstBytes: unlimited }`]: /line 3: .*expected a size/,
  }
  for (const [text, cause] of Object.entries(refused))
    assert.throws(
      () => readAccountsFile(text, 'a'),
      ({ message }: Error) => cause.test(message) && !message.includes('s3cret'),
      text,
    )
})

function aHome(t: TestContext) {
  const options = { ...defaultTestnetOptions, validators: 1 }
  const home = makeTestnet(join(tempDir(t), 'net'), options, Date.now()).nodes[0]?.home ?? ''
  const run = (...args: string[]) => diseq(['accounts', ...args, '--home', home])
  return { home, path: homePaths(home).accounts, run }
}

test("an edit keeps the file's mode, whatever the umask", async (t) => {
  const { path, run } = aHome(t)
  await run('add', 'acme')
  // Usual umasks clear the last of these bits.
  chmodSync(path, 0o662)
  assert.equal((await run('remove', 'acme')).code, 0)
  assert.equal(statSync(path).mode & 0o777, 0o662)
})

test('diseq accounts leaves a config.yaml that it cannot extend, and says what to set', async (t) => {
  for (const text of ['{ "permissioned": "on" }\n', '  permissioned: on\n', 'permissioned: on\n...\n']) {
    const { home, run } = aHome(t)
    writeFileSync(homePaths(home).config, text)
    const { code, err } = await run('add', 'acme')
    assert.deepEqual([code, readFileSync(homePaths(home).config, 'utf8')], [0, text])
    assert.match(err, /Set "requireAccounts: on" in /)
  }
})

test('diseq accounts waits for another command, and keeps its change', async (t) => {
  const { path, run } = aHome(t)
  await run('add', 'acme')
  const text = readFileSync(path, 'utf8')
  writeFileSync(`${path}.lock`, '')
  const adding = run('add', 'bolt')
  await run('list')
  writeFileSync(path, text.replaceAll('acme', 'cleo'))
  rmSync(`${path}.lock`)
  assert.equal((await adding).code, 0)
  const { accounts = {} } = readAccountsFile(readFileSync(path, 'utf8'), path)
  assert.deepEqual([Object.keys(accounts), existsSync(`${path}.lock`)], [['cleo', 'bolt'], false])
})

const skip = process.geteuid?.() !== 0 && 'needs root'
test("root gives the file to the home's owner before it waits for the node", { skip }, async (t) => {
  const { home, path, run } = aHome(t)
  const { keys, processId } = homePaths(home)
  chownSync(keys, 1234, 1234)
  writeFileSync(processId, String(process.pid))
  const adding = run('add', 'acme')
  await waitFor('the file is written', () => existsSync(path))
  assert.equal(statSync(path).uid, 1234)
  rmSync(processId)
  await adding
})

test('diseq accounts adds, lists and removes, and what it writes grants no more when truncated', async (t) => {
  const { home, path, run } = aHome(t)
  const token = (await run('add', 'acme', '--bytes-per-day', '20 GB')).out.trim()
  assert.match(token, /^diseq_[\w-]{43}$/)
  assert.equal(loadConfig({ home, env: {} }).requireAccounts, 'on')

  const text = readFileSync(path, 'utf8')
  assert.ok(!text.includes(token))
  for (let length = 0; length <= text.length; length++) {
    const accounts = new Accounts()
    try {
      accounts.replace(readAccountsFile(text.slice(0, length), path))
    } catch {
      continue
    }
    const caller = accounts.callerOf(`Bearer ${token}`)
    assert.ok(!accounts.callerOf(undefined).allows('chain') && !caller.mayWriteTo('bolt/a'))
    assert.equal(caller.mayWriteTo('acme/a'), length >= text.trimEnd().length)
  }

  writeFileSync(path, `# Ask Anna.\n${text}`)
  assert.equal((await run('add', 'bolt', '--peer', peer)).code, 0)
  for (const args of [
    ['add', 'acme'],
    ['add', 'x', '--peer', peer],
    ['add', 'x', '--read', 'any'],
    ['remove', 'x'],
  ])
    assert.equal((await run(...args)).code, 2, args.join(' '))
  assert.match((await run('list')).out, /^acme +20,000,000,000 +acme\/\* +own +1 token\nbolt .* all +12D3/m)
  for (const name of ['acme', 'bolt']) assert.equal((await run('remove', name)).code, 0)
  assert.match(readFileSync(path, 'utf8'), /^# Ask Anna\.\nanonymousClients.*\n.*\naccounts:\s+\{\}\n$/)
  rmSync(path)
  assert.match((await run('add', 'acme')).err, /accounts\.yaml: not found; restore it/)
})

test('a node that has adopted the need for accounts gets its first file with --new-file', async (t) => {
  const { home, run } = aHome(t)
  recordGuards(home, { ...loadConfig({ home, env: {} }), requireAccounts: 'on' })
  for (const { code, err } of [await run('list'), await run('add', 'acme')]) {
    assert.equal(code, 2)
    assert.match(err, /has had accounts; .*"diseq accounts add NAME --new-file"/)
  }
  assert.match((await run('add', 'acme', '--new-file')).err, /Created /)
  assert.equal((await run('add', 'bolt', '--new-file')).code, 0)
  assert.match((await run('list')).out, /^acme .*\nbolt /m)
})

test('an accounts file is edited without a home', async (t) => {
  const path = join(tempDir(t), 'customers.yaml')
  for (const args of ['add acme', 'set acme --read all', 'rotate acme', 'add bolt', 'remove bolt']) {
    const { code, err } = await diseq(['accounts', ...args.split(' '), '--accounts-file', path])
    assert.equal(code, 0, err)
  }
  assert.match((await diseq(['accounts', 'list', '--accounts-file', path])).out, /^acme .* all +2 tokens$/m)
  const { code, err } = await diseq(['accounts', 'list'])
  assert.equal(code, 2)
  assert.match(err, /pass --home or --accounts-file/)
})

test('the commands follow an accounts file outside the home', async (t) => {
  const { home, path, run } = aHome(t)
  const outside = join(tempDir(t), 'customers.yaml')
  const apart = (...args: string[]) =>
    diseq(['accounts', ...args, '--accounts-file', outside, '--home', tempDir(t)])
  assert.equal((await apart('add', 'acme')).code, 0)
  assert.match((await apart('list')).out, /^acme /m)
  assert.match((await run('add', 'bolt', '--accounts-file', outside)).err, /accountsFile of .* is .*, not /)
  assert.equal(loadConfig({ home, env: {} }).requireAccounts, 'off')

  recordGuards(home, { closed: 'off', permissioned: 'off', requireAccounts: 'on', accountsFile: outside })
  assert.equal((await run('remove', 'acme')).code, 0)
  assert.deepEqual(Object.keys(readAccountsFile(readFileSync(outside, 'utf8'), '').accounts ?? {}), ['bolt'])
  assert.match((await run('list')).out, /^bolt /m)
  const dump = join(tempDir(t), 'dump')
  await makeDump({
    home,
    folder: dump,
    node: 'http://127.0.0.1:0',
    isHeapWanted: false,
    env: {},
    onProgress: () => {},
  })
  assert.deepEqual(JSON.parse(readFileSync(join(dump, 'accounts.json'), 'utf8')), { path: outside, count: 1 })

  rmSync(outside)
  assert.match((await run('add', 'cleo')).err, /customers\.yaml: not found/)
  assert.match((await run('list')).err, /customers\.yaml: not found/)
  assert.equal(existsSync(path), false)
})

test('an account whose anchor others use is not removed', async (t) => {
  const { path, run } = aHome(t)
  const text = 'accounts:\n  acme: &plan { bytesPerDay: 0 }\n  bolt: *plan\n'
  writeFileSync(path, text)
  const { code, err } = await run('remove', 'acme')
  assert.deepEqual([code, readFileSync(path, 'utf8')], [2, text])
  assert.match(err, /alias has no anchor/)
})

test('names keep the joiners that their script needs, and lose other format characters', async (t) => {
  const { path, run } = aHome(t)
  const name = 'می\u200cخواهم'
  const emoji = ['👩\u200d💻/*', '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}']
  await run('add', name)
  await run('add', 'acme', ...[...emoji, '\u200fac\u200dme/*\u200b'].flatMap((each) => ['--namespace', each]))
  assert.equal((await run('rotate', name)).code, 0)
  const { accounts = {} } = readAccountsFile(readFileSync(path, 'utf8'), path)
  assert.deepEqual(accounts[name]?.namespaces, [`${name}/*`])
  assert.deepEqual(accounts.acme?.namespaces, [...emoji, 'acme/*'])
})

test('adding or removing an account changes no other', async (t) => {
  const { path, run } = aHome(t)
  const text =
    'accounts:\n  admin: &plan { bytesPerDay: 1GB }\n  acme: &plan { bytesPerDay: 0 }\n  bolt: *plan\n'
  writeFileSync(path, text)
  const { code, err } = await run('remove', 'acme')
  assert.deepEqual([code, readFileSync(path, 'utf8')], [2, text])
  assert.match(err, /bolt would change too/)
})

test('an edit keeps the escapes in namespaces', async (t) => {
  const { path, run } = aHome(t)
  writeFileSync(
    path,
    `${newAccountsText}accounts:\n  bolt: { namespaces: ["a\\u3000b c", "d\\u200be", "f\\U000e0001"] }\n`,
  )
  for (const args of ['add acme', 'set bolt --read own', 'remove acme']) {
    assert.equal((await run(...args.split(' '))).code, 0)
    const { accounts } = readAccountsFile(readFileSync(path, 'utf8'), path)
    assert.deepEqual(accounts.bolt.namespaces, ['a\u3000b c', 'd\u200be', 'f\u{e0001}'])
  }
})

test('the list shows the right to monitor beside another', async (t) => {
  const { run } = aHome(t)
  await run('add', 'prom', '--monitor')
  await run('set', 'prom', '--namespace', 'prom/*', '--read', 'own')
  assert.match((await run('list')).out, /own, metrics/)
})

test('diseq accounts set changes only the fields that it is given, and keeps the tokens last', async (t) => {
  const { path, run } = aHome(t)
  assert.match((await run('set', 'anonymousClients', '--read', 'all')).err, /not found/)
  const tokens = [tokenHashOf((await run('add', 'acme')).out.trim())]
  writeFileSync(path, readFileSync(path, 'utf8').replace('1GB', '1GB # until May'))
  const after = async (...args: string[]) => {
    const { code, err } = await run('set', 'acme', ...args)
    assert.equal(code, 0, err)
    return readAccountsFile(readFileSync(path, 'utf8'), path).accounts?.acme
  }
  const raised = { bytesPerDay: 5e9, burstBytes: 1e6, namespaces: ['acme/*'], read: 'own', tokens }
  assert.deepEqual(await after('--bytes-per-day', ' 5 GB', '--burst-bytes', '1MB'), raised)
  assert.match(readFileSync(path, 'utf8'), /5 GB # until May\n.*burstBytes: 1MB\n +tokens:\n +- \w+\n$/s)
  assert.deepEqual(await after('--namespace', '12', '--namespace', 'b*'), {
    ...raised,
    namespaces: ['12', 'b*'],
  })
  const open = ['--bytes-per-day', 'Unlimited', '--all-namespaces', '--read', 'all']
  assert.deepEqual(await after(...open), { read: 'all', tokens })

  const text = readFileSync(path, 'utf8')
  for (const args of [
    ['acme'],
    ['bolt', '--read', 'all'],
    ['acme', '--read', 'own'],
    ['acme', '--burst-bytes', '1MB'],
    ['acme', '--bytes-per-day', 'much'],
    ['anonymousPeers', '--read', 'all'],
  ])
    assert.deepEqual(
      [(await run('set', ...args)).code, readFileSync(path, 'utf8')],
      [2, text],
      args.join(' '),
    )
})

test('diseq accounts set never changes another account through an alias', async (t) => {
  const { path, run } = aHome(t)
  writeFileSync(
    path,
    'accounts:\n  acme: &plan { bytesPerDay: 1GB, read: all }\n  bolt: *plan\n  cleo: { <<: *plan }\n',
  )
  assert.match((await run('set', 'acme', '--bytes-per-day', '2GB')).err, /bolt would change too/)
  for (const name of ['bolt', 'anonymousClients'])
    assert.equal((await run('set', name, '--bytes-per-day', '2GB')).code, 0)
  const [plan, raised] = [1e9, 2e9].map((bytesPerDay) => ({ bytesPerDay, read: 'all' }))
  assert.deepEqual(readAccountsFile(readFileSync(path, 'utf8'), path), {
    anonymousClients: raised,
    accounts: { acme: plan, bolt: raised, cleo: plan },
  })
  assert.match(readFileSync(path, 'utf8'), /^anonymousClients/)
  writeFileSync(
    path,
    'x-plan: &plan { namespaces: [a] }\naccounts:\n  cleo: { <<: *plan, bytesPerDay: 1GB }\n',
  )
  assert.match((await run('set', 'cleo', '--all-namespaces')).err, /takes namespaces from an alias/)
})

test('diseq accounts set does not let anonymous clients read a closed node unasked', async (t) => {
  const { home, path, run } = aHome(t)
  const text = 'accounts:\n  acme: { bytesPerDay: 0, read: all }\n'
  const copy = join(tempDir(t), 'customers.yaml')
  for (const file of [path, copy]) writeFileSync(file, text)
  writeFileSync(homePaths(home).config, 'closed: on\n')
  const set = ['set', 'anonymousClients', '--bytes-per-day', '0']
  const apart = await diseq(['accounts', ...set, '--accounts-file', copy])
  assert.equal(apart.code, 2)
  assert.match(apart.err, /add --read none or --read all/)
  assert.equal((await run(...set)).code, 0)
  const { anonymousClients } = readAccountsFile(readFileSync(path, 'utf8'), path)
  assert.deepEqual(anonymousClients, { bytesPerDay: 0, read: 'none' })
  writeFileSync(path, text)
  assert.equal((await run('set', 'anonymousClients', '--read', 'all')).code, 0)
  assert.equal(readAccountsFile(readFileSync(path, 'utf8'), path).anonymousClients?.bytesPerDay, 0)
  // With this option off, anonymous clients already read everything.
  writeFileSync(homePaths(home).config, 'closed: on\nrequireAccounts: off\n')
  writeFileSync(path, text)
  assert.equal((await run(...set)).code, 0)
  assert.equal(readAccountsFile(readFileSync(path, 'utf8'), path).anonymousClients?.read, 'all')
})

test('diseq accounts rotate adds a token, and --finish leaves only the newest', async (t) => {
  const { path, run } = aHome(t)
  writeFileSync(
    path,
    `accounts:\n  acme: { bytesPerDay: 0, tokens: ${tokenOf('acme')} }\n  bolt: { bytesPerDay: 0 }\n`,
  )
  const tokensNow = () => readAccountsFile(readFileSync(path, 'utf8'), path).accounts?.acme?.tokens
  const second = (await run('rotate', 'acme')).out.trim()
  const { token: third } = JSON.parse((await run('rotate', 'acme', '--json')).out)
  assert.deepEqual(tokensNow(), [tokenOf('acme'), second, third].map(tokenHashOf))
  for (const count of [2, 0])
    assert.match((await run('rotate', 'acme', '--finish')).out, new RegExp(`^Revoked ${count} tokens`))
  assert.deepEqual(tokensNow(), [tokenHashOf(third)])
  assert.doesNotMatch(readFileSync(path, 'utf8'), /diseq_/)
  for (const args of [['cleo'], ['anonymousClients'], ['bolt', '--finish']])
    assert.equal((await run('rotate', ...args)).code, 2, args.join(' '))
})

test('a namespace may contain spaces, and a spaced hyphen if it is quoted', () => {
  const text =
    'accounts:\n  acme:\n    namespaces:\n      - new orders  # one\n      - "a - b"\n      - a-b\n'
  assert.deepEqual(readAccountsFile(text, 'accounts.yaml').accounts?.acme?.namespaces, [
    'new orders',
    'a - b',
    'a-b',
  ])
})
