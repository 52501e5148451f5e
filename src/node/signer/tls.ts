// Mutual TLS with key pinning between a node and its remote signer. Each side presents a self-signed certificate that
// carries only its Ed25519 key, and compares the other side's key with the key configured for that side. No certificate
// authority is involved.
import { createPrivateKey, createPublicKey, type KeyObject, sign, X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { connect, createServer, type Server, type TLSSocket } from 'node:tls'
import { names } from '../dns/index.ts'

/** The PKCS #8 prefix that precedes an Ed25519 seed (RFC 8410 §7). */
const privateKeyPrefix = Buffer.from('302e020100300506032b657004220420', 'hex')
const publicKeyBytes = 32

/** Algorithm identifier of Ed25519, also used as the certificate's signature algorithm. */
const ed25519 = sequence(Buffer.from('06032b6570', 'hex'))
const noName = sequence()

/** Anyone who can reach the port can open connections, so those that have not proven an allowed key are limited in
 *  number, and are closed after this time whatever they send. */
const unauthenticatedMax = 64
const unauthenticatedMaxMs = 5_000

/** A TLS key and its self-signed certificate. */
export interface TlsIdentity {
  /** The public key in hex. */
  readonly publicKey: string
  readonly key: string
  readonly cert: string
}

/** @param seed 32 secret bytes. */
export function createTlsIdentity(seed: Uint8Array): TlsIdentity {
  const key = createPrivateKey({
    key: Buffer.concat([privateKeyPrefix, seed]),
    format: 'der',
    type: 'pkcs8',
  })
  const publicKey = createPublicKey(key)
  const certificate = certificateOf(key, publicKey)
  return {
    publicKey: hexOf(publicKey),
    key: key.export({ format: 'pem', type: 'pkcs8' }).toString(),
    cert: new X509Certificate(certificate).toString(),
  }
}

/** Connects to the signer. The stream fails if the server's key is not `signerKey`. */
export function connectTls(options: {
  readonly host: string
  readonly port: number
  readonly signerKey: string
  readonly identity: TlsIdentity
}): TLSSocket {
  const { host, port, signerKey, identity } = options
  const { key, cert } = identity
  // The certificate is self-signed. The key comparison below authenticates the server.
  const socket = connect({
    host,
    port,
    lookup: names.lookup,
    key,
    cert,
    minVersion: 'TLSv1.3',
    rejectUnauthorized: false,
  })
  socket.setNoDelay()
  socket.on('secureConnect', () => {
    const found = keyOfPeer(socket)
    if (found !== signerKey)
      socket.destroy(
        new Error(
          `a different signer responds at this address, with key ${found ?? 'none'}; correct the address or the key`,
        ),
      )
  })
  return socket
}

/** Creates a TLS server for the nodes with the allowed keys.
 *  @param onNode called with the stream and the key of an allowed node. */
export function serveTls(options: {
  readonly identity: TlsIdentity
  readonly allowed: ReadonlySet<string>
  readonly onNode: (socket: TLSSocket, key: string) => void
  /** Called with the stream and key of any other client. The callback should end the stream, which is destroyed at the
   *  deadline for unauthenticated connections in any case. */
  readonly onUntrustedPeer: (socket: TLSSocket, key: string | undefined) => void
}): Server {
  const { identity, allowed, onNode, onUntrustedPeer } = options
  const { key, cert } = identity
  const unauthenticated = new UnauthenticatedConnections()
  const server = createServer(
    { key, cert, minVersion: 'TLSv1.3', requestCert: true, rejectUnauthorized: false },
    (socket) => {
      socket.setNoDelay()
      const found = keyOfPeer(socket)
      if (found === undefined || !allowed.has(found)) return onUntrustedPeer(socket, found)
      unauthenticated.release(socket)
      onNode(socket, found)
    },
  )
  return server.on('connection', (socket: Socket) => unauthenticated.add(socket))
}

/** Enforces the limit and the deadline. Node's `handshakeTimeout` would not do: it only reports the timeout, and does not
 *  cover a connection whose key was refused. */
class UnauthenticatedConnections {
  /** Oldest first. Keyed by their addresses, which are all that a TLS socket shares with its TCP socket in public. */
  readonly #held = new Map<string, { socket: Socket; host: string | undefined; deadline: NodeJS.Timeout }>()

  add(socket: Socket): void {
    const id = addressesOf(socket)
    this.#close(id)
    const deadline = setTimeout(() => this.#close(id), unauthenticatedMaxMs).unref()
    this.#held.set(id, { socket, host: socket.remoteAddress, deadline })
    socket.on('close', () => this.#held.get(id)?.socket === socket && this.#close(id))
    if (this.#held.size <= unauthenticatedMax) return
    // Refusing the newest connection would let a flood lock out the nodes, so the busiest host loses its oldest one.
    const byHost = Map.groupBy(this.#held, ([, { host }]) => host)
    const [[oldest = id] = []] = [...byHost.values()].reduce((a, b) => (b.length > a.length ? b : a))
    this.#close(oldest)
  }

  /** Exempts a connection that has proven an allowed key. */
  release(socket: TLSSocket): void {
    this.#forget(addressesOf(socket))
  }

  #close(id: string): void {
    this.#held.get(id)?.socket.destroy()
    this.#forget(id)
  }

  #forget(id: string): void {
    clearTimeout(this.#held.get(id)?.deadline)
    this.#held.delete(id)
  }
}

function addressesOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}

/** By this point, the TLS 1.3 handshake has proven that the peer holds the private key. */
function keyOfPeer(socket: TLSSocket): string | undefined {
  const key = socket.getPeerX509Certificate()?.publicKey
  return key?.asymmetricKeyType === 'ed25519' ? hexOf(key) : undefined
}

function hexOf(key: KeyObject): string {
  const spki = key.export({ format: 'der', type: 'spki' }) as Buffer
  return spki.toString('hex', spki.length - publicKeyBytes)
}

/** A minimal certificate (RFC 5280 §4.1): serial 1, no names, valid from 2000 to 2049. */
function certificateOf(key: KeyObject, publicKey: KeyObject): Buffer {
  const validity = sequence(utcTime('000101000000Z'), utcTime('491231235959Z'))
  const spki = publicKey.export({ format: 'der', type: 'spki' })
  const content = sequence(Buffer.from('020101', 'hex'), ed25519, noName, validity, noName, spki)
  // A bit string without unused bits.
  const signature = element(0x03, Buffer.concat([Buffer.alloc(1), sign(null, content, key)]))
  return sequence(content, ed25519, signature)
}

function utcTime(text: string): Buffer {
  return element(0x17, Buffer.from(text))
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return element(0x30, Buffer.concat(parts))
}

/** Encodes a DER element. No content here exceeds 255 bytes. */
function element(tag: number, content: Buffer): Buffer {
  const length = content.length < 0x80 ? [content.length] : [0x81, content.length]
  return Buffer.concat([Buffer.from([tag, ...length]), content])
}
