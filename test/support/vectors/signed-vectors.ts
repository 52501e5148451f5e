// Makes test/vectors/signed-messages.json from docs/guides/signed-messages.md, without the client's signer or verifier.
// Run: node test/support/vectors/signed-vectors.ts > test/vectors/signed-messages.json
import { createHash } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE, numberToBytesLE } from '@noble/curves/utils.js'
import { encodeMessage } from '../../../src/core/codec/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { provenChain } from '../proven-chain.ts'

const { Point } = ed25519
const order = Point.Fn.ORDER
const torsion = Point.fromHex('26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05')
const { genesisText, trust } = await provenChain()
const seed = Buffer.alloc(32, 7)
const { scalar, pointBytes: key } = ed25519.utils.getExtendedPublicKey(seed)
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const hash = (name: string, ...parts: Uint8Array[]) => createHash(name).update(Buffer.concat(parts)).digest()

const bare = { data: Buffer.from('sell 500 at 120'), timestamp: 5 }
const plain = { ...bare, namespace: 'orders', expiresAt: 10_000 }

function signed(
  message: Message,
  {
    chain = trust.genesis.hash as string,
    kind = 'message',
    sender = key as Uint8Array,
    sign = (input: Uint8Array): Uint8Array => ed25519.sign(input, seed),
  } = {},
): Message {
  const id = hash('sha256', encodeMessage(message))
  const input = Buffer.concat([Buffer.from(`diseq/1/${kind}\0`), Buffer.from(chain, 'hex'), sender, id])
  return {
    ...message,
    data: Buffer.concat([Buffer.from('\x0ediseq/1/signed'), sender, sign(input), message.data]),
  }
}

function withLargeScalar(input: Uint8Array): Uint8Array {
  const signature = ed25519.sign(input, seed)
  return Buffer.concat([
    signature.subarray(0, 32),
    numberToBytesLE(bytesToNumberLE(signature.subarray(32)) + order, 32),
  ])
}

function withTorsion(input: Uint8Array): Uint8Array {
  const r = Point.BASE.multiply(9n).add(torsion).toBytes()
  const k = bytesToNumberLE(hash('sha512', r, key, input)) % order
  return Buffer.concat([r, numberToBytesLE((9n + k * scalar) % order, 32)])
}

const valid = signed(plain)
const { namespace: _, ...withoutNamespace } = valid
const empty = signed({ ...plain, data: new Uint8Array() })
const flipped = (at: number) => ({
  ...valid,
  data: valid.data.map((byte, index) => (index === at ? byte ^ 1 : byte)),
})
const from = (content: Uint8Array) => ({ sender: hex(key), content: hex(content) })
const notSigned = { refusal: 'not-signed' }
const badExpiry = { refusal: 'bad-expiry' }
const badSignature = { refusal: 'bad-signature' }
const neutral = Point.ZERO.toBytes()

const rows: [name: string, message: Message, result: object, height?: number][] = [
  ['valid', valid, from(plain.data)],
  ['no namespace', signed({ ...bare, expiresAt: 10_000 }), from(plain.data)],
  ['empty content', empty, from(empty.data.subarray(111))],
  ['content that is an envelope is not unwrapped', signed(valid), from(valid.data)],
  ['in the block of its expiresAt', valid, from(plain.data), 10_000],
  ['after its expiresAt', valid, badExpiry, 10_001],
  ['8,191 blocks before its expiresAt', valid, from(plain.data), 1_809],
  ['8,192 blocks before its expiresAt', valid, badExpiry, 1_808],
  ['no expiresAt', signed(bare), badExpiry],
  ['ordinary data', plain, notSigned],
  ['110 bytes', { ...empty, data: empty.data.subarray(0, 110) }, notSigned],
  ['another tag', flipped(14), notSigned],
  ['another sender', { ...valid, data: signed(plain, { sender: Point.BASE.toBytes() }).data }, badSignature],
  ['another signature', flipped(80), badSignature],
  ['other content', flipped(111), badSignature],
  ['another namespace', { ...valid, namespace: 'bids' }, badSignature],
  ['the namespace removed', withoutNamespace, badSignature],
  ['another timestamp', { ...valid, timestamp: 6 }, badSignature],
  ['another expiresAt', { ...valid, expiresAt: 10_001 }, badSignature],
  ['another chain', signed(plain, { chain: '11'.repeat(32) }), badSignature],
  ['another kind of signature', signed(plain, { kind: 'batch' }), badSignature],
  ['S + L', signed(plain, { sign: withLargeScalar }), badSignature],
  ['valid only with the cofactor', signed(plain, { sign: withTorsion }), badSignature],
  [
    'a key of small order',
    signed(plain, { sender: neutral, sign: () => Buffer.concat([neutral], 64) }),
    badSignature,
  ],
]
const vectors = rows.map(([name, message, result, height = 6_000]) => ({
  name,
  message: hex(encodeMessage(message)),
  height,
  result,
}))
console.log(JSON.stringify({ genesis: JSON.parse(genesisText), vectors }, null, 2))
