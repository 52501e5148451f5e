// Each side of a signer's TLS connection accepts only the key that it was given.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { connect, type TLSSocket } from 'node:tls'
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
