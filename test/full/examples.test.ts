// Runs every example against a real network, through the package's own exports.
import assert from 'node:assert/strict'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { VerifiedClient } from '../../src/client/index.ts'
import { trustGenesis } from '../../src/proofs/index.ts'
import { commandFile } from '../support/command.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { tempDir, type TestScope } from '../support/scope.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

test('the examples run', async (t) => {
  const network = await aLocalNetwork(t)
  const { client, addresses, folder } = network
  const nodes = addresses.flatMap((address) => ['--node', address])
  const genesisText = JSON.stringify(await client.genesis())
  const genesis = join(folder, 'genesis-copy.json')
  writeFileSync(genesis, genesisText)
  const trust = trustGenesis(genesisText)
  assert(trust.ok)

  const run = (scope: TestScope, example: string, args: readonly string[]) =>
    spawn(scope, process.execPath, [join(root, 'examples', `${example}.ts`), ...args], { cwd: root })

  await t.test('chat: two who talk to different nodes read the same', async (t) => {
    const [first = '', second = ''] = addresses
    const ann = run(t, 'chat', ['--node', first, '--name', 'ann', '--from', '1'])
    const bob = run(t, 'chat', ['--node', second, '--name', 'bob', '--from', '1'])
    ann.process.stdin?.write('hello\n')
    await bob.waitForOutput(/^\d+\/\d+ ann: hello$/m)
    bob.process.stdin?.write('hello yourself\n')
    await ann.waitForOutput(/^\d+\/\d+ bob: hello yourself$/m)
    await bob.waitForOutput(/bob: hello yourself/)
    assert.equal(ann.output, bob.output)
  })

  await t.test('counter: its state follows from its namespace alone', async (t) => {
    const namespace = 'counter'
    // Messages go to each node in turn, so the first one's status may lack the last block.
    let finalHeight = 0
    for (const text of ['add 5', 'nonsense', 'set 40', 'add 2']) {
      const [state] = await client.send([{ namespace, data: bytes(text) }], { isFinalAwaited: true })
      finalHeight = state?.height ?? assert.fail(`${text} is in no block`)
    }
    const rollup = run(t, 'counter-rollup', ['--genesis', genesis, ...nodes, '--until', String(finalHeight)])
    assert.equal(await rollup.ended, 0, rollup.output)
    assert.match(rollup.output, new RegExp(`\\{"height":${finalHeight},"counter":42,"applied":3\\}`))
  })

  await t.test('auditor: promises are kept, and a made-up one is found', async (t) => {
    const verified = new VerifiedClient({ trust: trust.value, nodes: addresses })
    const kept = await verified.send([{ data: bytes('promised') }, { data: bytes('also promised') }])
    const receipts = join(folder, 'receipts.jsonl')
    writeFileSync(receipts, `${JSON.stringify(kept.proof)}\n{"type":"diseq/1/receipt"}\n`)
    const states = await Promise.all(kept.ids.map((id) => client.wait(id)))
    const finalHeight = Math.max(
      ...states.map(({ id, height }) => height ?? assert.fail(`${id} is in no block`)),
    )
    const args = ['--genesis', genesis, ...nodes, '--receipts', receipts, '--until', String(finalHeight)]
    const auditor = run(t, 'auditor', args)
    assert.equal(await auditor.ended, 0, auditor.output)
    assert.match(auditor.output, /^line 2: invalid receipt \(malformed\)$/m)
    for (const id of kept.ids) assert.match(auditor.output, new RegExp(`^${id}: final, \\d+/\\d+$`, 'm'))
    assert.match(auditor.output, /one chain, 2 of 2 acknowledged messages accounted for$/m)
  })

  await t.test('every command of the README runs as it stands there', async (t) => {
    const [address = ''] = addresses
    // The same state as after `npm start` in a clone.
    const clone = tempDir(t)
    symlinkSync(join(root, 'examples'), join(clone, 'examples'))
    symlinkSync(join(folder, 'net'), join(clone, '.diseq'))
    const readme = readFileSync(join(root, 'examples', 'README.md'), 'utf8')
    const blocks = [...readme.matchAll(/^```sh\n([^`]*)```$/gm)].flatMap(([, text = '']) =>
      text.trim().split('\n'),
    )
    const start = (pattern: RegExp) => {
      const found = blocks.filter((line) => pattern.test(line))
      assert.equal(found.length, 1, `${pattern}`)
      // The example's own ports may be in use by others.
      const command = (found[0] ?? '')
        .replace('http://127.0.0.1:8080', address)
        .replace(/^npx node (.*)/, `exec "${process.execPath}" $1 --node ${address}`)
        .replace(/^npx diseq/, `exec "${process.execPath}" "${commandFile}"`)
      return spawn(t, 'sh', ['-c', command], {
        cwd: clone,
        env: { ...childEnvironment, DISEQ_NODE: address },
      })
    }
    const chat = start(/chat\.ts/)
    const counter = start(/counter-rollup\.ts/)
    await counter.waitForOutput(/counter 42$/m)
    for (const expected of [47, 52]) {
      assert.equal(await start(/diseq send/).ended, 0)
      await counter.waitForOutput(new RegExp(`counter ${expected}$`, 'm'))
    }
    await start(/replicate\.ts/).waitForOutput(/^stored message 6 /m)
    chat.process.stdin?.write('one\u2028line\n')
    await chat.waitForOutput(/ann: one line$/m)
    assert.equal(await start(/^curl/).ended, 0)
    const auditor = start(/auditor\.ts/)
    await auditor.waitForOutput(/^[0-9a-f]{64}: final, \d+\/\d+$/m)
  })
})
