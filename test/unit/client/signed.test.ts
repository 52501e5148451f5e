// Signed messages in the client: the vectors, signers, the proven expiry, and replay in chains with eras.
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import {
  senderOfKey,
  senderOfSeed,
  signMessage,
  VerifiedClient,
  verifySignedMessage,
} from '../../../src/client/index.ts'
import {
  bytesToHex,
  decodeMessage,
  defaultLimits,
  encodeMessage,
  hexToBytes,
  messageIdOf,
} from '../../../src/core/codec/index.ts'
import { trustGenesis } from '../../../src/proofs/index.ts'
import { isInItsTime, oldestThatCounts } from '../../../src/core/sequencing/eras.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { chainOf } from '../../support/proven-chain.ts'

const { genesis, vectors } = JSON.parse(
  readFileSync(new URL('../../vectors/signed-messages.json', import.meta.url), 'utf8'),
)
const trusted = trustGenesis(genesis)
assert(trusted.ok)
const trust = trusted.value
const sender = senderOfSeed(new Uint8Array(32).fill(7))
const order = {
  data: new TextEncoder().encode('sell 500 at 120'),
  namespace: 'orders',
  timestamp: 5,
  expiresAt: 10_000,
}

test('every vector has the sender and content, or the refusal, that it states', () => {
  for (const { name, message, height, result } of vectors) {
    const decoded = decodeMessage(hexToBytes(message), defaultLimits)
    assert(decoded.ok, name)
    const verdict = verifySignedMessage({ trust, message: decoded.value, height })
    const found = verdict.ok
      ? { sender: verdict.sender, content: bytesToHex(verdict.content) }
      : { refusal: verdict.reason }
    assert.deepEqual(found, result, name)
  }
})

test('the signer makes the bytes of the first vector', async () => {
  assert.equal(
    bytesToHex(encodeMessage(await signMessage({ trust, message: order, sender }))),
    vectors[0].message,
  )
})

test('a key in WebCrypto signs, and the caller may reuse its buffer meanwhile', async () => {
  const keys = (await crypto.subtle.generateKey('Ed25519', false, ['sign'])) as CryptoKeyPair
  const publicKey = bytesToHex(new Uint8Array(await crypto.subtle.exportKey('raw', keys.publicKey)))
  const data = order.data.slice()
  const signing = signMessage({
    trust,
    message: { ...order, data },
    sender: { publicKey, sign: (bytes) => crypto.subtle.sign('Ed25519', keys.privateKey, bytes) },
  })
  data.fill(0)
  const verdict = verifySignedMessage({ trust, message: await signing, height: 9_000 })
  assert.deepEqual(verdict, { ok: true, sender: publicKey, content: order.data })
})

test('a message that no reader would count is not signed', async () => {
  const other = senderOfSeed(new Uint8Array(32))
  for (const [message, by, sentence] of [
    [{ ...order, expiresAt: undefined as never }, sender, /expiresAt: a signed message needs a height/],
    [{ ...order, timestamp: 2 ** 32 }, sender, /timestamp: /],
    [order, { ...sender, publicKey: `0x${sender.publicKey}` }, /sender.publicKey: expected 64 /],
    [order, { ...sender, sign: other.sign }, /sender.sign: /],
  ] as const)
    await assert.rejects(signMessage({ trust, message, sender: by }), sentence)
})

test('a replay never counts again, whatever last height its batch gives it and wherever eras start', async () => {
  const eraBlocks = 8_192
  const message = await signMessage({ trust, message: { ...order, expiresAt: 30_000 }, sender })
  const quick = { ...trust, verifySignature: () => true }
  const counts = (height: number) => verifySignedMessage({ trust: quick, message, height }).ok
  for (const firstEra of [8_195, 21_809, 25_000, 30_000]) {
    const plan = { eraBlocks, firstEra }
    const isTaken = (height: number) =>
      [height, height + eraBlocks - 1, message.expiresAt].some((lastHeight) =>
        isInItsTime(plan, { ...message, lastHeight }, height),
      )
    for (const first of [13_616, 21_807, 21_808, 21_809, 21_810, 30_000]) {
      const places = [first]
      for (let height = first + 1; height <= 40_000; height++)
        if (Math.max(...places) < oldestThatCounts(plan, height) && isTaken(height)) places.push(height)
      // Up to block 21,808 a first copy leaves room for a second, so it must not count.
      assert.deepEqual(
        [places.length > 1, places.filter(counts).length],
        [first <= 21_808, 1],
        `${firstEra}, ${places}`,
      )
    }
  }
})

test('the expiry follows the proven height, whatever a node claims', async () => {
  const chain = await chainOf([['a'], [], ['a']])
  const claiming = (finalHeight: number, node = new ChainNode(chain)) => {
    const status = node.status()
    node.status = () => ({ ...status, finalHeight })
    return node
  }
  const behind = claiming(0, new ChainNode(await chainOf([])))
  behind.ready = { isReady: false, code: 'catching-up', reason: 'catching up' } as never
  const fetch = fetchOf({
    'http://honest': claiming(3),
    'http://high': claiming(1_000_000),
    'http://behind': behind,
  })
  const expiry = (...names: string[]) =>
    new VerifiedClient({ trust: chain.trust, fetch, nodes: names.map((name) => `http://${name}`) }).expiry()
  assert.equal(await expiry('honest'), 4_099)
  assert.equal(await expiry('high', 'honest'), 4_099)
  assert.equal(await expiry('behind', 'honest'), 4_099)
  assert.equal(await expiry('behind'), 4_096)
  await assert.rejects(expiry('high'), /http:\/\/high cannot prove the final height that it reports/)
})

test('sign gives equal messages their own nonces and one proven expiry, and keeps what a message has', async () => {
  const chain = await chainOf([['log']])
  const paths = []
  const fetch = fetchOf(
    { 'http://a': new ChainNode(chain) },
    { onRequest: (url) => paths.push(new URL(url).pathname) },
  )
  const client = new VerifiedClient({ nodes: ['http://a'], trust: chain.trust, fetch })
  const plain = { namespace: 'orders', data: order.data }
  const signed = await Promise.all(Array.from({ length: 20 }, () => client.sign(plain, sender)))
  assert.equal(new Set(signed.map(({ timestamp }) => timestamp)).size, 20)
  assert.deepEqual(paths, ['/v1/status', '/v1/headers'])
  for (const message of signed) {
    assert.equal(message.expiresAt, 4_097)
    assert.equal(verifySignedMessage({ trust: chain.trust, message, height: 2 }).sender, sender.publicKey)
  }
  const same = await signMessage({ trust: chain.trust, sender, message: order })
  assert.deepEqual(await client.sign(order, sender), { ...same, id: messageIdOf(same, chain.trust.sha256) })
})

test('a key file loads in one call, as text or bytes, and a mistake does not quote it', () => {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519')
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' })
  const hex = Buffer.from(publicKey.export({ format: 'jwk' }).x, 'base64url').toString('hex')
  for (const file of [pem, Buffer.from(pem)]) assert.equal(senderOfKey(file).publicKey, hex)
  assert.throws(() => senderOfKey('anna.key'), {
    message: 'the key file contains no key: expected the content of a file from "diseq sender-key"',
  })
})
