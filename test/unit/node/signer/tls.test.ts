// Each side of a signer's TLS connection accepts only the key that it was given.
import assert from 'node:assert/strict'
import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect as connectTcp, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { connect, createServer, type TLSSocket } from 'node:tls'
import { connectTls, createTlsIdentity, serveTls } from '../../../../src/node/signer/index.ts'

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

/** A signer that never closes a connection by itself. `held` has the TCP connections that are open on its side. */
async function aListeningSigner(t: TestContext) {
  const keep = (socket: TLSSocket) => socket.on('error', () => undefined).write('hello')
  const allowed = new Set([node.publicKey])
  const server = serveTls({ identity: signer, allowed, onNode: keep, onUntrustedPeer: keep })
  const held = new Set<Socket>()
  server.on('connection', (socket: Socket) => held.add(socket.on('close', () => held.delete(socket))))
  t.after(() => {
    server.close()
    for (const socket of held) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const openTcp = async () => {
    const socket = connectTcp(address).on('error', () => undefined)
    await once(server, 'connection')
    return socket.resume()
  }
  const openTls = async (identity: typeof node) => {
    const socket = connectTls({ ...address, signerKey: signer.publicKey, identity })
    await once(socket, 'data')
    return socket.on('error', () => undefined)
  }
  return { held, openTcp, openTls }
}

const closing = (socket: Socket) => new Promise((resolve) => socket.once('close', resolve))

test('a connection that has not proven a listed key is closed after five seconds, whatever it sends', async (t) => {
  const { held, openTcp, openTls } = await aListeningSigner(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const [listed, refused] = [await openTls(node), await openTls(outsider)]
  const [silent, slow] = [await openTcp(), await openTcp()]
  t.mock.timers.tick(4_999)
  refused.write('unread')
  // The first byte of a TLS handshake.
  slow.write(Uint8Array.of(0x16))
  const openCount = () => [...held].filter(({ destroyed }) => !destroyed).length
  assert.equal(openCount(), 4)
  t.mock.timers.tick(1)
  await Promise.all([refused, silent, slow].map(closing))
  assert.deepEqual([openCount(), listed.destroyed], [1, false])
})

test('at most 64 unauthenticated connections are open, and they do not lock out a node', async (t) => {
  const { held, openTcp, openTls } = await aListeningSigner(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const listed = await openTls(node)
  for (let count = 0; count < 80; count += 1) await openTcp()
  assert.equal([...held].filter(({ destroyed }) => !destroyed).length, 64 + 1)
  await openTls(node)
  assert.equal(listed.destroyed, false)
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
