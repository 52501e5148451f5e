// Each side of a signer's TLS connection accepts only the key that it was given.
import assert from 'node:assert/strict'
import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { connectTls, createTlsIdentity, serveTls } from '../../../src/signer/index.ts'

const [signer, node, outsider] = [1, 2, 3].map((byte) => createTlsIdentity(new Uint8Array(32).fill(byte)))

test('a signer serves only its nodes, and a node talks only to its signer', async (t) => {
  const answer = (verdict: string) => (socket: TLSSocket, key: string | undefined) =>
    socket.on('error', () => undefined).end(`${verdict} ${key}`)
  const server = serveTls({
    identity: signer,
    allowed: new Set([node.publicKey]),
    onNode: answer('node'),
    onUntrustedPeer: answer('untrusted'),
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const replyOn = async (socket: TLSSocket) =>
    String(await once(socket, 'data').finally(() => socket.destroy()))
  const as = (identity: typeof node, signerKey = signer.publicKey) =>
    connectTls({ ...address, signerKey, identity })

  assert.equal(await replyOn(as(node)), `node ${node.publicKey}`)
  assert.equal(await replyOn(as(outsider)), `untrusted ${outsider.publicKey}`)
  assert.equal(await replyOn(connect({ ...address, rejectUnauthorized: false })), 'untrusted undefined')
  await assert.rejects(replyOn(as(node, outsider.publicKey)), /a different signer responds/)
})

/** An identity with an ECDSA key. Its certificate is the outsider's with the key replaced: nothing verifies a
 *  certificate's own signature. */
function anEcdsaIdentity() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const model = new X509Certificate(outsider.cert)
  const [old, spki] = [model.publicKey, publicKey].map((key) => key.export({ format: 'der', type: 'spki' }))
  const at = model.raw.indexOf(old)
  const sequence = (...parts: Buffer[]) => {
    const content = Buffer.concat(parts)
    return Buffer.concat([
      Buffer.from([0x30, ...(content.length < 0x80 ? [] : [0x81]), content.length]),
      content,
    ])
  }
  // The headers of the certificate and of its signed part take five bytes. The key ends the signed part.
  const der = sequence(sequence(model.raw.subarray(5, at), spki), model.raw.subarray(at + old.length))
  return {
    key: privateKey.export({ format: 'pem', type: 'pkcs8' }),
    cert: new X509Certificate(der).toString(),
  }
}

test('a node does not talk to a server whose key is of another type', async (t) => {
  const server = createServer(anEcdsaIdentity(), (socket) => socket.on('error', () => undefined).end('hello'))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const socket = connectTls({ host: '127.0.0.1', port, signerKey: signer.publicKey, identity: node })
  t.after(() => socket.destroy())
  await assert.rejects(once(socket, 'data'), /a different signer responds at this address, with key none/)
})
