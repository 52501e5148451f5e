// The bill on real nodes: the same everywhere, whatever happened to them, and equal to the customer's verified export.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Client, senderOfSeed, signMessage, trustGenesis } from '../../src/index.ts'
import { bearerOf, closed, tokenOf, tokensOf } from '../support/accounts.ts'
import { commandFile } from '../support/command.ts'
import { diseq } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { isCommitMissing, lastRelease, unpackRelease } from '../support/programs/earlier-release.ts'
import { lacksPython, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

const namespace = 'acme/orders'
const signedHeaderBytes = 111
const linesOf = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
const totalOf = (sizes: readonly number[]) => ({
  messages: sizes.length,
  bytes: sizes.reduce((sum, size) => sum + size, 0),
})

test('after an upgrade, a kill, retries and fanout, every node gives the bill that the customer computes', {
  skip: (isCommitMissing(lastRelease) && 'the history lacks the last release') || lacksPython(),
}, async (t) => {
  const network = await TestNetwork.make(t, { powers: [1, 1] })
  const [upgraded, killed] = [network.node(0), network.node(1)]
  upgraded.program = join(unpackRelease(lastRelease), 'src', 'cli', 'main.ts')
  await network.start()
  const nodes = network.nodes.map(({ url }) => ({ url, token: tokenOf('acme') }))
  const client = new Client({ nodes, fanout: 2, repeatsAreRetries: true })
  const genesis = JSON.stringify(await client.genesis())
  const trusted = trustGenesis(genesis)
  assert(trusted.ok)
  const sender = senderOfSeed(new Uint8Array(32).fill(1))
  const sendRound = async (round: number) => {
    const message = (at: number) => ({ namespace, data: Buffer.from(`é ${round}`.padEnd(9 + at)) })
    const signed = await signMessage({
      trust: trusted.value,
      sender,
      message: { ...message(50), expiresAt: 4_000 },
    })
    const messages = [...Array.from({ length: 20 }, (_, at) => message(at)), signed]
    // The second call is a retry.
    await client.send(messages, { isFinalAwaited: true })
    const [first] = await client.send(messages, { isFinalAwaited: true })
    const { time = 0 } = (await client.message(first?.id ?? '', { withData: true })) ?? {}
    return { time, sizes: messages.map(({ data }) => data.length) }
  }
  await sendRound(0)
  const billed = [await sendRound(1)]
  await Promise.all([upgraded.stop(), killed.kill()])
  upgraded.program = commandFile
  await network.start()
  billed.push(await sendRound(2))
  const [since = 0, until] = [billed[0]?.time, (await sendRound(3)).time]
  const expected = totalOf(billed.flatMap(({ sizes }) => sizes))

  const acme = { ...tokensOf('acme'), namespaces: ['acme/*'], read: 'own' }
  const bills: string[] = []
  for (const { home, url } of network.nodes) {
    writeFileSync(join(home, 'accounts.yaml'), JSON.stringify({ ...closed, accounts: { acme } }))
    const ask = async () =>
      (await fetch(`${url}/v1/usage?since=${since}&until=${until}`, { headers: bearerOf('acme') })).text()
    await waitFor('it has the account and the period', async () =>
      /"acme\/\*".*"isOpen":false/.test(await ask()),
    )
    bills.push(await ask())
  }
  assert.equal(bills[0], bills[1])
  assert.deepEqual(JSON.parse(bills[0] ?? '').total, expected)

  const folder = tempDir(t)
  const fileOf = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const trust = ['--genesis', fileOf('genesis.json', genesis), '--namespace', namespace]
  const source = ['--node', killed.url, '--token-file', fileOf('token', tokenOf('acme')), '--to', 'latest']
  const isBilled = ({ time }: { time: number }) => time >= since && time < until
  const followed = linesOf((await diseq(['follow', '--light', '--json', ...trust, ...source])).out)
  assert.deepEqual(
    totalOf(followed.filter(isBilled).map(({ data }) => Buffer.from(data, 'base64').length)),
    expected,
  )
  const exported = fileOf('export.jsonl', (await diseq(['proof', '--namespace', namespace, ...source])).out)
  const audit = [pythonVerifier, 'audit', '--json', ...trust, exported]
  const entries = linesOf(execFileSync('python3', audit, { encoding: 'utf8', stdio: 'pipe' })).filter(
    isBilled,
  )
  const sizes = entries.map(({ content, sender }) => content.length / 2 + (sender ? signedHeaderBytes : 0))
  assert.deepEqual(totalOf(sizes), expected)
})
