// `diseq proof --to` exports a namespace, and the Python verifier audits the export or names what is wrong with it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { senderOfSeed, signMessage } from '../../../src/client/index.ts'
import { checkpointAt } from '../../../src/proofs/index.ts'
import { ChainNode, serverOf } from '../../support/chain-node.ts'
import { diseq } from '../../support/operators.ts'
import { chainOf, there } from '../../support/proven-chain.ts'
import { lacksPython, pythonVerifier } from '../../support/python.ts'
import { tempDir } from '../../support/scope.ts'

const options = { skip: lacksPython() }
const folder = tempDir()
const chain = await chainOf([])
const { trust } = chain
const node = new ChainNode(chain)
const status = node.status.bind(node)
node.status = () => ({ ...status(), finalHeight: node.tipHeight() })
// Short proofs, so that an export has several.
const namespaceProof = node.namespaceProof.bind(node)
node.namespaceProof = (name, { from, count }) => namespaceProof(name, { from, count: Math.min(count, 2) })
const address = await serverOf(node).app.listen({ host: '127.0.0.1', port: 0 })

const [acme, bolt, other] = [1, 2, 3].map((fill) => senderOfSeed(new Uint8Array(32).fill(fill)))
const entry = (sender: typeof acme, text: string, expiresAt = 100) =>
  signMessage({
    trust,
    sender: there(sender),
    message: { data: Buffer.from(text), namespace: 'audit', expiresAt },
  })
await node.makeBlock([await entry(bolt, 'first'), await entry(acme, 'second\n1/0  Bolt  "forged\u202E"')])
await node.makeBlock([{ data: Buffer.from('elsewhere'), namespace: 'other', timestamp: 0 }])
await node.makeBlock([await entry(other, 'unlisted'), await entry(acme, 'lives too long', 9_000)])
await node.makeBlock()
await node.makeBlock([await entry(acme, 'last')])

const exported = await diseq(['proof', '--namespace', 'audit', '--to', 'latest', '--node', address])
const lines = exported.out.trim().split('\n')
const { id, header } = there(await chain.builder.store.readHeader(5))
const checkpoint = checkpointAt(trust, { height: 5, id, time: header.time })
const files = {
  genesis: chain.genesisText,
  senders: `${acme?.publicKey} Acme\n${bolt?.publicKey} Bolt\n`,
  checkpoint: JSON.stringify(checkpoint),
  export: exported.out,
}

function audit(changed: Partial<Record<keyof typeof files, string | Buffer>> = {}, ...args: string[]) {
  for (const [name, content] of Object.entries({ ...files, ...changed }))
    writeFileSync(join(folder, name), content)
  const inputs = ['genesis', 'senders', 'checkpoint'].flatMap((name) =>
    args.includes(`--${name}`) ? [] : [`--${name}`, name],
  )
  const command = [pythonVerifier, 'audit', '--namespace', 'audit', ...inputs, ...args, 'export']
  return spawnSync('python3', command, { cwd: folder, encoding: 'utf8' })
}

test(
  'an audit lists who wrote what first, also from files that went through Windows and e-mail',
  options,
  () => {
    assert.equal(lines.length, 3)
    const pasted = {
      senders: `\uFEFF> Acme:\u00A0${acme?.publicKey.toUpperCase()}\u200B\r\n>\r\n> • 0x${bolt?.publicKey} – Bolt # new\r\n`,
      export: Buffer.from(`\uFEFF${lines.join('\r\n\r\n')}`, 'utf16le'),
    }
    for (const { status, stdout, stderr } of [audit(), audit(pasted)]) {
      assert.deepEqual(stdout.trimEnd().split('\n'), [
        '2023-11-14 22:13:21.000Z  1/0  Bolt  "first"',
        String.raw`2023-11-14 22:13:21.000Z  1/1  Acme  "second\n1/0  Bolt  \"forged\u202e\""`,
        '2023-11-14 22:13:25.000Z  5/0  Acme  "last"',
      ])
      assert.match(
        stderr,
        /^OK: nothing is missing from block 1 to block 5 .*\nSkipped 2 messages: 1 with a bad expiry, 1 from an unlisted key\.\n$/,
      )
      assert.equal(status, 0)
    }
    const later = JSON.parse(audit({ export: lines.slice(1).join('\n') }, '--from', '3', '--json').stdout)
    assert.deepEqual(
      [later.height, later.senderName, later.content],
      [5, 'Acme', Buffer.from('last').toString('hex')],
    )
  },
)

test('an audit skips and counts what a key wrote after it was revoked', options, () => {
  const { stdout, stderr } = audit({
    senders: `version 2\n${acme?.publicKey} Acme to=4\n${bolt?.publicKey} Bolt from=1`,
  })
  assert.deepEqual(stdout.match(/ \d\/\d /g), [' 1/0 ', ' 1/1 '])
  assert.match(
    stderr,
    /Entries: 2\.\nSkipped 3 messages: .*, 1 from a key that is not valid at that height\./,
  )
})

test('a doctored export or a wrong file fails with one sentence, and lists nothing', options, async () => {
  const [first = '', second = '', third = ''] = lines
  const shortened = JSON.parse(first)
  shortened.blocks[0].messages.shift()
  const cases: [Parameters<typeof audit>[0], RegExp, ...string[]][] = [
    [{ export: `${second}\n${third}` }, /export: line 1: .*block 1 is missing/],
    [{ export: `${first}\n${third}` }, /export: line 2: .*block 3 is missing/],
    [{ export: `${first}\n${second}` }, /ends at block 4, the checkpoint is block 5/],
    [{ export: `${first}\n${first}` }, /expected block 3, not 1/],
    [{ export: [JSON.stringify(shortened), second, third].join('\n') }, /line 1: refused: not-in-namespaces/],
    [{ export: '' }, /the export is empty/],
    [{ export: files.checkpoint }, /expected the output of "diseq proof --namespace"/],
    [{}, /other-namespace: it is of "audit"/, '--namespace', 'payments'],
    [
      { checkpoint: JSON.stringify({ ...checkpoint, id: 'ab'.repeat(32) }) },
      /block 5 is not the checkpoint's/,
    ],
    [{ genesis: (await chainOf([], { seed: 1 })).genesisText }, /checkpoint: refused: other-chain/],
    [
      { genesis: files.genesis.replace(/"power": *1/, '"power": 0') },
      /not a valid genesis file: validators\[0\]: power: expected an integer from 1 /,
    ],
    [{ genesis: files.genesis.replace(/"time": *\d+/, '$&.5') }, /field "time": expected an integer/],
    [{ genesis: files.genesis.replace('"chainId"', '"chain"') }, /field "chainId" is missing/],
    [{ genesis: files.senders }, /genesis: .*not a valid genesis file/],
    [{ senders: `Dear auditor,\n${files.senders}` }, /senders: line 1: .*expected a public key/],
    [{ senders: '-----BEGIN PRIVATE KEY-----' }, /contains a secret key/],
    [{ senders: Buffer.of(0x80) }, /save the file as UTF-8/],
    [{}, /--checkpoint: expected a file name/, '--checkpoint', ''],
    [{}, /--senders: expected a file name/, '--senders', ''],
    [{}, /absent: No such file/, '--senders', 'absent'],
  ]
  for (const [changed, sentence, ...args] of cases) {
    const { status, stdout, stderr } = audit(changed, ...args)
    assert.match(stderr, sentence)
    assert.deepEqual([status === 0, stdout, stderr.split('\n').length], [false, '', 2], stderr)
  }
})

test('an export needs final blocks, and diseq verify points to the auditor', async () => {
  const errorOf = async (...args: string[]) => (await diseq(['proof', '--node', address, ...args])).err
  assert.match(
    await errorOf('--namespace', 'audit', '--from', '3', '--to', '2'),
    /--to 2 is before the first block/,
  )
  assert.match(await errorOf('--namespace', 'audit', '--to', '6'), /block 6 is not final/)
  assert.match(
    await errorOf('--namespace', 'audit', '--from', '2', '--to', '4'),
    /Exported block 2 to block 4/,
  )
  writeFileSync(join(folder, 'genesis'), files.genesis)
  const verified = await diseq(['verify', '--genesis', join(folder, 'genesis'), '-'], { input: exported.out })
  assert.match(verified.err, /several proofs; check an export with "diseq-verify audit"/)
})
