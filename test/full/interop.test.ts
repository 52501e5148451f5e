// A verifier in another language, written from docs/reference/proofs.md alone, gives the same answers as ours.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { aLocalNetwork } from '../support/local-network.ts'
import { lacksPython, pythonVectorRunner, pythonVerifier } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'

const path = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url))
const scratch = tempDir()

const options = { skip: lacksPython() }

function python(...args: string[]): { status: number | null; output: string } {
  const { status, stdout, stderr } = spawnSync('python3', args, { encoding: 'utf8' })
  return { status, output: `${stdout}${stderr}` }
}

test('the verifier in Python agrees on every proof vector', options, () => {
  for (const vectors of ['proofs', 'synchronous', 'forest']) {
    const { status, output } = python(pythonVectorRunner, '--vectors', path(`../vectors/${vectors}.json`))
    assert.equal(status, 0, output)
  }
})

test('it agrees on every proof of a chain whose validators change', options, () => {
  const { status, output } = python(pythonVectorRunner, '--vectors', path('../vectors/set-proofs.json'))
  assert.equal(status, 0, output)
})

test('it agrees on every span proof, and on the name of each refusal', options, () => {
  const { output } = python(pythonVectorRunner, '--spans', path('../vectors/span-proofs.json'))
  assert.match(output, /^\d\d+ vectors, 0 wrong, 0 refused by another name\n$/)
})

test('it agrees on which genesis files are invalid', options, () => {
  const { status, output } = python(pythonVectorRunner, '--genesis', path('../vectors/genesis.json'))
  assert.equal(status, 0, output)
})

test(
  'it agrees on signatures with torsion, small orders and encodings that are not canonical',
  options,
  () => {
    // Without site packages (-S), the verifier cannot use `cryptography`.
    for (const flag of ['-B', '-S']) {
      const { status, output } = python(
        flag,
        pythonVectorRunner,
        '--signatures',
        path('../vectors/ed25519-strict.json'),
      )
      assert.equal(status, 0, output)
    }
  },
)

test('it agrees on who sent each signed message', options, () => {
  const { status, output } = python(pythonVectorRunner, '--senders', path('../vectors/signed-messages.json'))
  assert.equal(status, 0, output)
})

test('it seals the same bytes, and computes the same answers', options, () => {
  const { status, output } = python(pythonVectorRunner, '--sealed', path('../vectors/sealed-messages.json'))
  assert.equal(status, 0, output)
})

test('it makes the same keys for Ethereum, and finds the same signers', options, () => {
  const { status, output } = python(pythonVectorRunner, '--ethereum', path('../vectors/ethereum.json'))
  assert.equal(status, 0, output)
})

test('it checks the proofs of a running network', options, async (t) => {
  const { client, addresses, finalize } = await aLocalNetwork(t)
  const messages = ['one', 'two'].map((text) => ({ data: Buffer.from(text), namespace: 'interop' }))
  const [state] = await client.send(messages, { isFinalAwaited: true })
  assert(state?.height !== undefined)
  // The client asks the nodes in turn.
  await finalize('all have the block')
  const genesis = join(scratch, 'genesis.json')
  writeFileSync(genesis, JSON.stringify(await client.genesis()))
  const reply = await fetch(`${addresses[0]}/v1/messages?receipt=true`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"data":"YQ=="}',
  })
  const { receipt } = (await reply.json()) as { receipt: unknown }
  const proofs = [
    await client.proof(state.id, { withTrie: true }),
    await client.namespaceProof('interop', { from: 1, limit: 10 }),
    await client.namespaceProof('interoq', { from: state.height }),
    await client.trieProof('00'.repeat(32)),
    await (await fetch(`${addresses[0]}/v1/headers?from=1`)).json(),
    receipt,
  ]
  for (const proof of proofs) {
    const file = join(scratch, 'proof.json')
    writeFileSync(file, JSON.stringify(proof))
    const { status, output } = python(pythonVerifier, genesis, file)
    assert.equal(status, 0, output)
  }
})
