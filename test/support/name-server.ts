// A DNS server with IPv4 records, for tests that run in a network namespace of their own.
import { createSocket } from 'node:dgram'

export interface NameServer {
  /** `silent` drops queries, `failing` answers SERVFAIL, and `empty` denies that any name exists. */
  state: 'working' | 'silent' | 'failing' | 'empty'
  /** Queries received so far, answered or not. */
  queries: number
}

const headerBytes = 12
const typeA = 1
const codes = { ok: 0, serverFailure: 2, noSuchName: 3 }

/** Listens on port 53 until the process exits. @param records an address for each name. */
export async function startNameServer(
  address: string,
  records: Readonly<Record<string, string>>,
): Promise<NameServer> {
  const server: NameServer = { state: 'working', queries: 0 }
  const socket = createSocket('udp4').unref()
  socket.on('message', (query, from) => {
    server.queries += 1
    if (server.state === 'silent') return
    const labels: string[] = []
    let at = headerBytes
    for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
      labels.push(query.toString('latin1', at + 1, at + 1 + length))
      at += 1 + length
    }
    const known = server.state === 'working' ? records[labels.join('.').toLowerCase()] : undefined
    const missing = server.state === 'failing' ? codes.serverFailure : codes.noSuchName
    const found = known !== undefined && query.readUInt16BE(at + 1) === typeA ? [known] : []
    const flags = [0x81, 0x80 | (known === undefined ? missing : codes.ok)]
    const header = [...query.subarray(0, 2), ...flags, 0, 1, 0, found.length, 0, 0, 0, 0]
    // A pointer to the question's name, type A, class IN, a TTL of 5 s, and the four bytes.
    const answers = found.flatMap((ip) => [
      0xc0,
      headerBytes,
      0,
      1,
      0,
      1,
      0,
      0,
      0,
      5,
      0,
      4,
      ...ip.split('.').map(Number),
    ])
    const reply = Buffer.from([...header, ...query.subarray(headerBytes, at + 5), ...answers])
    // The client may have been unplugged meanwhile.
    socket.send(reply, from.port, from.address, () => undefined)
  })
  await new Promise<void>((resolve, reject) => socket.once('error', reject).bind(53, address, resolve))
  return server
}
