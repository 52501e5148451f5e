// Every command, and the settings of every shipped deployment, on a network with accounts. A command or a deployment
// without a row fails the test.
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Command } from 'commander'
import { makeProgram } from '../../src/cli/program.ts'
import { podEnvironment } from '../hostile/kubernetes.ts'
import { waitForReady } from '../support/cluster.ts'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { diseq } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

/** A command line, and what it prints; it fails if and only if that starts with `diseq: `.
 *  - `ACME` and `ADMIN` stand for the node with a customer's token, or one that may do everything. A row with either
 *    also runs without a token, and must then say so in one line.
 *  - `> NAME` saves the output; later rows have `@NAME` for its file, and `$NAME` for its first word.
 *  - `&` starts a process, and stops it once it has printed that. */
type Row = readonly [line: string, printed: RegExp]

const needsAll = /^diseq: .* Account acme may not read this, because it requires "read: all"\.$/
const trust = '--genesis @genesis'
const own = '--namespace acme/a'

const whileRunning: readonly Row[] = [
  ['accounts add acme --home $host --of self > acme', /diseq_/],
  ['accounts add admin --home $host --all-namespaces > admin', /diseq_/],
  ['accounts add bolt --home $host --peer $peer', /Added bolt/],
  ['accounts add gone --home $host', /diseq_/],
  ['accounts remove gone --home $host', /Removed/],
  ['accounts set acme --home $host --bytes-per-day 2GB', /Changed/],
  ['accounts rotate acme --home $host > acme', /diseq_/],
  ['accounts rotate acme --home $host --finish', /Revoked 1 token/],
  ['accounts list --home $host', /^acme +2,000,000,000 +acme\/\* +own +1 token, of self$/m],
  ['access deny $peer --home $host', /Denied/],
  ['access allow $peer --home $host', /Allowed/],
  ['access remove $peer --home $host', /is not on the allowlist/],
  ['access list --home $host', /acme/],
  ['access confirm --home $host', /No entry needs a confirmation/],
  ['status ACME', /validator 0/],
  ['status --home $host', /validator 0/],
  [`send ACME ${own} --wait hello > id`, /^\w{64} \d+ 0/],
  ['send ACME hello', /^diseq: .* Account acme may not write to the default namespace/],
  ['sender-key @sender.key > senders', /\w{64}/],
  [`send ACME --namespace acme/signed --sign @sender.key ${trust} --wait signed`, /^\w{64} \d+ 0/],
  [`send ACME --namespace acme/bids --opens-at $soon ${trust} --wait 120`, /^\w{64} \d+ 0/],
  [`open ACME --namespace acme/bids --opens-at $soon ${trust} --from 1`, /120/],
  [`import @senders --format lines ACME --namespace acme/rows ${trust}`, /1 row/],
  ['message ACME $id', /hello/],
  ['account ACME', /acme\/\*/],
  ['usage ACME', /acme\/a/],
  ['usage --home $host --csv', /acme\/a/],
  ['block ACME latest', needsAll],
  ['block ADMIN latest', /block/],
  ['pool ACME', needsAll],
  ['pool --home $host', /\d+ messages?/],
  [`follow ACME ${own} --from 1 --count 1`, /hello/],
  [`follow ACME ${own} --to latest`, /hello/],
  [`follow ACME ${own} --since 2020-01-01T00:00Z --count 1`, /hello/],
  [
    `follow ACME ${own} --light ${trust} --since 2020-01-01T00:00Z --to latest --cursor @cursor --allow-dropped-lines`,
    /hello/,
  ],
  [`follow ACME --namespace acme/signed --senders @senders --light ${trust} --from 1 --count 1`, /signed/],
  [`follow ACME --light ${trust} --from 1 --to 1`, /1/],
  ['follow ACME --from 1 --count 1', needsAll],
  ['follow ADMIN --from 1 --count 1', /./],
  ['proof ACME $id > proof', /finality-proof/],
  [`verify @proof ${trust}`, /acme\/a/],
  ['proof ACME $id --trie', /finality-proof/],
  [`proof ACME ${own} --height 1`, /namespace/],
  [`proof ACME ${own} --to latest > export`, /namespace/],
  [`verify @export ${trust}`, /acme\/a/],
  ['proof ACME --headers --height 1', /header-chain/],
  ['proof ACME --key $id', needsAll],
  ['proof ADMIN --key $id', /trie/],
  ['checkpoint ACME', /checkpoint/],
  ['checkpoint --home $host', /checkpoint/],
  [`attest ACME --contract ${trust}`, /^0x/],
  ['attest ACME $id', /^0x/],
  [`attest ACME ${own}`, /^0x/],
  ['bench ACME --rate 10 --warm-up 0 --duration 1', needsAll],
  ['bench ADMIN --rate 10 --form single --warm-up 0 --duration 1', /messages\/s/],
  ['blob-proxy --upstream $blobs --token-file @acme --listen 127.0.0.1:0 &', /upstream is up.*Running/s],
  ['debug dump --home $host --output @dump', /dump/],
  ['backup @backup --database --home $host', /backup/],
  ['validators list ACME', /node0/],
  ['keys --home $follower --name node1 > record', /votingKey/],
  ['validators propose --home $host --add @record > request', /node1/],
  ['validators sign @request --home $host --yes > signature', /signature/],
  ['validators publish @request @signature --home $host', /is signed by node0/],
  ['validators requests --home $host', /add node1/],
]

/** The follower is a customer's peer, and has no accounts of its own. */
const withFollower: readonly Row[] = [
  ['send --node $followerUrl --namespace bolt/a --wait relayed', /^\w{64} \d+ 0/],
  ['validators ready @request --home $follower > ready', /signature/],
  ['validators submit @request @signature @ready --home $host', /height/],
  ['proof ACME --sets', /set/],
]

const whileStopped: readonly Row[] = [
  ['check --home $host', /OK/],
  ['inspect --home $host', /height/],
  ['fork --home $host', /not seen a fork/],
  ['signer --home $host &', /Running/],
  ['signing resume --home $host', /signing/],
  ['restore @backup --home @restored', /restored/],
  ['accounts list --home @restored', /^acme /m],
  ['move $host @moved', /Moved/],
  ['accounts list --home @moved', /^acme /m],
  ['genesis --chain other --validator @record > other', /other/],
  ['init --home @new --genesis @other --accounts-file @moved/accounts.yaml', /new/],
  ['accounts list --home @new', /^acme /m],
  ['testnet --output @net --validators 1 --base-http-port $http --base-p2p-port $p2p', /net/],
  [
    'devnet --output @net --base-blob-port $blobPort --accounts-file @moved/accounts.yaml &',
    /^Final blocks/m,
  ],
  ['start --home @net/node0 --accounts-file @moved/accounts.yaml &', /Running/],
  ['kubernetes init --home @new --name node1 --genesis @other', /^\s*$/],
  ['kubernetes restart --help', /disruption budget/],
  ['simulate --validators 1 --faults none', /./],
  ['completion bash', /rotate/],
]

const root = join(import.meta.dirname, '../..')
const textOf = (path: string) => readFileSync(join(root, path), 'utf8')

/** The files of each deployment, whose variables and probes the node gets. compat/ runs those that need their tools. */
const deployments: Readonly<Record<string, readonly string[]>> = {
  systemd: ['config/systemd/diseq.service'],
  'one container': ['config/docker/Dockerfile', 'config/docker/compose.yaml', 'config/docker/closed.yaml'],
  'a Compose network': ['Dockerfile', 'compose.yaml', 'bootstrap/compose.yaml'],
  Kubernetes: ['Dockerfile', 'config/kubernetes/diseq.yaml'],
}

class Shell {
  readonly folder: string
  readonly #url: string
  readonly #values: Map<string, string>

  constructor(folder: string, url: string, values: Record<string, string | number>) {
    this.folder = folder
    this.#url = url
    this.#values = new Map(Object.entries(values).map(([name, value]) => [name, String(value)]))
  }

  async runAll(t: TestContext, rows: readonly Row[]): Promise<void> {
    for (const row of rows) await t.test(row[0], (t) => this.#run(t, row))
  }

  async #run(t: TestContext, [line, printed]: Row): Promise<void> {
    const [command = '', saved] = line.replace(/ &$/, '').split(' > ')
    if (line.endsWith('&')) {
      const child = spawn(t, process.execPath, [commandFile, ...this.#argsOf(command)])
      await child.waitForOutput(printed)
      return assert.equal(await child.stop(), 0, child.output)
    }
    const { code, out, err } = await diseq(this.#argsOf(command))
    const mustFail = printed.source.startsWith('^diseq: ')
    assert.equal(code, mustFail ? 1 : 0, err)
    assert.match(mustFail ? (err.split('\n').at(-1) ?? '') : out + err, printed)
    if (saved !== undefined) {
      writeFileSync(join(this.folder, saved), out)
      this.#values.set(saved, out.split(/\s/)[0] ?? '')
    }
    if (!/ACME|ADMIN/.test(command)) return
    const anonymous = await diseq(this.#argsOf(command.replace(/ACME|ADMIN/, `--node ${this.#url}`)))
    assert.equal(anonymous.code, 1, anonymous.err)
    assert.match(anonymous.err, /^diseq: .* A client without a token may not [^\n]*$/m)
  }

  #argsOf(command: string): string[] {
    // Late enough for a bid to be sent, and fixed from then on.
    if (command.includes('$soon') && !this.#values.has('soon'))
      this.#values.set('soon', new Date(Date.now() + 5_000).toISOString())
    return command
      .replace(/ACME|ADMIN/, (name) => `--node ${this.#url} --token-file @${name.toLowerCase()}`)
      .split(' ')
      .map((word) => (word.startsWith('@') ? join(this.folder, word.slice(1)) : word))
      .map((word) => (word.startsWith('$') ? (this.#values.get(word.slice(1)) ?? assert.fail(word)) : word))
  }
}

function namesOf(command: Command): string[] {
  return command.commands.flatMap((child) =>
    child.commands.length === 0 ? child.name() : namesOf(child).map((name) => `${child.name()} ${name}`),
  )
}

test('every command and every deployment has a row', async () => {
  const program = await makeProgram({ terminal: { env: {} }, exitCode: 0 } as never)
  const lines = [...whileRunning, ...withFollower, ...whileStopped].map(([line]) => `${line} `)
  assert.deepEqual(
    // Those of `service` need a server of their own, and test/soak/systemd.test.ts runs them on closed nodes.
    namesOf(program).filter(
      (name) => !name.startsWith('service ') && !lines.some((line) => line.startsWith(`${name} `)),
    ),
    [],
  )
  const shipped = globSync(
    ['Dockerfile*', 'compose*', 'bootstrap/compose*', 'config/{docker,kubernetes,systemd}/*'],
    // These units start no node. The rows `backup` and `signer` have their commands.
    { cwd: root, exclude: ['config/systemd/diseq-{backup,changes,clock,signer}.*'] },
  )
  assert.deepEqual(new Set(shipped), new Set(Object.values(deployments).flat()))
})

test('with accounts', async (t) => {
  const folder = tempDir(t)
  const network = await TestNetwork.make(t, { powers: [1], config: { permissioned: 'on', attest: 'on' } })
  const host = network.node(0)
  const follower = await network.addFollower(host)
  const blobPort = await freePorts(3)
  const [http, p2p] = [blobPort + 1, blobPort + 2]
  await host.start('--blob-api', `127.0.0.1:${blobPort}`)
  await waitForReady(host.url)
  writeFileSync(join(folder, 'genesis'), readFileSync(join(host.home, 'genesis.json')))
  const shell = new Shell(folder, host.url, {
    ...{ host: host.home, follower: follower.home, followerUrl: follower.url },
    ...{ peer: follower.p2pAddress.split('/').at(-1) ?? '', blobs: `http://127.0.0.1:${blobPort}` },
    ...{ blobPort, http, p2p },
  })
  await shell.runAll(t, whileRunning)
  await follower.start()
  await waitForReady(follower.url)
  await shell.runAll(t, withFollower)
  await Promise.all([host.stop(), follower.stop()])
  await shell.runAll(t, whileStopped)

  for (const [name, files] of Object.entries(deployments))
    await t.test(`the settings for ${name} pass their probes, and serve only accounts`, (t) =>
      deploy(t, { folder, files, url: `http://127.0.0.1:${http}` }),
    )
})

/** Starts the node that the row `testnet` made, with its accounts outside its home. */
async function deploy(
  t: TestContext,
  { folder, files, url }: { folder: string; files: readonly string[]; url: string },
) {
  const text = files
    .map(textOf)
    .join('\n')
    .replace(/^\s*#.*/gm, '')
  const variables = [...text.matchAll(/\b(DISEQ_\w+)(?:=|: )"?([^\s"]+)/g)].map(([, name, value]) => [
    name,
    value,
  ])
  const [home, accountsFile] = [join(folder, 'net/node0'), join(folder, 'moved/accounts.yaml')]
  const env = {
    ...childEnvironment,
    ...Object.fromEntries(variables),
    ...(text.includes('StatefulSet') && podEnvironment('diseq-0')),
    ...{ DISEQ_HOME: home, DISEQ_HTTP: new URL(url).host, DISEQ_ACCOUNTS_FILE: accountsFile },
  }
  await spawn(t, process.execPath, [commandFile, 'start'], { env }).waitForOutput(/Running/)
  for (const probe of new Set(['/health/ready', ...(text.match(/(?<=path: |:8080)\/[\w/]+/g) ?? [])]))
    await waitFor(`${probe} passes`, async () => (await fetch(`${url}${probe}`)).ok)
  const send = (...more: string[]) =>
    diseq(['send', '--node', url, '--namespace', 'acme/a', '--unique', '--wait', 'a', ...more])
  assert.match((await send()).err, /without a token/)
  const tokenFile = join(folder, 'acme')
  writeFileSync(
    tokenFile,
    (await diseq(['accounts', 'rotate', 'acme', '--home', home, '--accounts-file', accountsFile])).out,
  )
  await waitFor('the new token works', async () => (await send('--token-file', tokenFile)).code === 0)
}
