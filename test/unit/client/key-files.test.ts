import assert from 'node:assert/strict'
import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto'
import { test } from 'node:test'
import { parseSenderKey } from '../../../src/client/signing/key-files.ts'

// The first test vector of RFC 8032.
const seed = '9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60'
const publicKey = 'd75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a'
const otherSeed = `00${seed.slice(2)}`

const hex = (text: string) => Buffer.from(text, 'hex')
const pem = (label: string, bytes: Buffer) =>
  `-----BEGIN ${label}-----\n${bytes.toString('base64').replace(/.{64}/g, '$&\n')}\n-----END ${label}-----\n`
const der = hex(`302e020100300506032b657004220420${seed}`)
const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })
const jwk = key.export({ format: 'jwk' })
const version2 = (secret: string, rest = `812100${publicKey}`) =>
  pem(
    'PRIVATE KEY',
    hex(`30${(46 + rest.length / 2).toString(16)}020101300506032b657004220420${secret}${rest}`),
  )

/** The format of OpenSSH's PROTOCOL.key. */
function openSsh({ cipher = 'none', type = 'ssh-ed25519', secret = seed } = {}): string {
  const sized = (...parts: (string | Buffer)[]) =>
    Buffer.concat(
      parts.flatMap((part) => [hex(part.length.toString(16).padStart(8, '0')), Buffer.from(part)]),
    )
  const own = Buffer.concat([Buffer.alloc(8), sized(type, hex(publicKey), hex(secret + publicKey), 'anna')])
  const keys = sized(sized(type, hex(publicKey)), own)
  const parts = [Buffer.from('openssh-key-v1\0'), sized(cipher, 'none', ''), hex('00000001'), keys]
  return pem('OPENSSH PRIVATE KEY', Buffer.concat(parts))
}

function read(file: string | Buffer): string {
  const parsed = parseSenderKey(Buffer.from(file))
  return parsed.ok ? parsed.value.publicKey : parsed.reason
}

test('a sender key is the same in PKCS #8 of both versions, DER, JWK and the format of OpenSSH', () => {
  const attributes = 'a01f301d060a2a864886f70d01090914310f0c0d437572646c6520436861697273'
  for (const file of [
    pem('PRIVATE KEY', der),
    Buffer.from(`Schlüssel:\n${pem('PRIVATE KEY', der)}`, 'latin1'),
    der,
    der.toString('base64'),
    version2(seed),
    version2(seed, `${attributes}812100${publicKey}`),
    version2(seed, `a123032100${publicKey}`),
    JSON.stringify(jwk, undefined, 2),
    JSON.stringify({ keys: [jwk] }),
    openSsh(),
  ])
    assert.equal(read(file), publicKey, String(file))
})

test('a key file that cannot sign is refused with its cause', () => {
  const curve = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  for (const [file, cause] of [
    [version2(otherSeed), /public key does not match/],
    [openSsh({ secret: otherSeed }), /public key does not match/],
    [JSON.stringify({ ...jwk, d: hex(otherSeed).toString('base64url') }), /public key does not match/],
    [JSON.stringify({ ...jwk, d: 'AAAA' }), /corrupted/],
    [der.subarray(0, -1), /corrupted/],
    [openSsh({ cipher: 'aes256-ctr' }), /is encrypted/],
    [key.export({ type: 'pkcs8', format: 'der', cipher: 'aes-128-cbc', passphrase: 'p' }), /is encrypted/],
    [openSsh({ type: 'ssh-rsa' }), /another type/],
    [curve.export({ type: 'sec1', format: 'pem' }), /another type/],
    [JSON.stringify(curve.export({ format: 'jwk' })), /another type/],
    [JSON.stringify({ ...jwk, d: undefined }), /looks like a public key/],
    [createPublicKey(key).export({ type: 'spki', format: 'der' }), /looks like a public key/],
    ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 anna', /looks like a public key/],
    [JSON.stringify({ keys: [jwk, jwk] }), /several keys/],
    [hex(seed), /contains no key/],
  ] as const)
    assert.match(read(file), cause, String(file))
})
