// The remote signer process. It opens a home's keys and signing record, and serves the validator's nodes on a Unix
// socket and optionally over TLS.
import { hkdfSync } from 'node:crypto'
import { lstatSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { dirname } from 'node:path'
import { encodeDelegationBody } from '../../../core/codec/index.ts'
import {
  createSigner,
  createVrfProver,
  publicKeyOf,
  signingInput,
  verifySignature,
  warnWithoutSodium,
} from '../../../core/crypto/native/index.ts'
import { readGenesisFile } from '../../../state/home/genesis.ts'
import { HomeError, homePaths } from '../../../state/home/home.ts'
import { readVotingKeys } from '../../../state/home/keys.ts'
import type { HostPort } from '../../../state/home/option-types.ts'
import { formatSignerAddress, socketPathBytesMax } from '../../../state/home/signer-address.ts'
import type { Log } from '../../replica/ports.ts'
import { SignerServer, serveTls, createTlsIdentity } from '../../signer/index.ts'
import {
  giveBack,
  lockRecord,
  NodeRecordFile,
  type RecordFile,
  SigningRecord,
} from '../../../state/storage/index.ts'
import { exists } from '../../../state/storage/whole-file.ts'
import type { PublicKey, SignedKind, SignedPayload } from '../../../core/types/index.ts'
import { toError } from '../../../util/errors.ts'
import { deriveAttestingKey } from './attesting-key.ts'
import { deriveOpeningKey } from './opening-key.ts'
import { exportedElsewhere } from './own-keys.ts'
import { delegationMs } from './delegation-renewal.ts'

/** Maximum number of refused nodes to log. Each is logged once, because they retry four times per second. */
const untrustedMax = 100

export interface SignerOptions {
  readonly home: string
  /** Path of the Unix socket. */
  readonly socket: string
  /** TLS listen address for remote nodes. */
  readonly listen?: HostPort
  /** Node keys allowed to connect over TLS. */
  readonly nodes: readonly PublicKey[]
  /** Whether to sign Ethereum attestations. The signing record does not cover them, so the operator must opt in. */
  readonly attests?: boolean
  readonly log: Log
  /** Overrides the signing record's file, for tests. */
  readonly file?: RecordFile
}

interface RunningSigner {
  /** Values for the nodes' `signer` option. */
  readonly addresses: readonly string[]
  /** Resolves when the signer has stopped, with the error if it stopped on its own. */
  readonly stopped: Promise<Error | undefined>
  stop(): void
}

/** @throws HomeError, StorageError, or listen errors. */
export async function startSigner(options: SignerOptions): Promise<RunningSigner> {
  const { home, socket, listen, nodes, log } = options
  const paths = homePaths(home)
  const genesis = readGenesisFile(paths.genesis)
  const { votingSeed, vrfSeed } = readVotingKeys(home)
  const votingKey = publicKeyOf(votingSeed)
  const vrf = createVrfProver(vrfSeed)
  const validator = genesis.validators.find((each) => each.votingKey === votingKey)
  // A validator that joined later is not in the genesis file, but has a signing record.
  if (validator === undefined ? !exists(paths.signingRecord) : validator.vrfKey !== vrf.publicKey) {
    const reason = `${paths.keys}: these keys do not belong to a validator of "${genesis.chainId}"`
    throw new HomeError(
      'wrong-keys',
      `${reason}; an incoming validator must first sign with the keys in its node's home`,
    )
  }
  await assertFree(socket, home)
  // Lock first. Otherwise a second signer would "repair" a record that the first is writing, and replace its socket.
  const unlock = await lockRecord(paths.signingRecord)
  const local = await listenLocally(socket).catch(async (error: unknown) => {
    await unlock()
    throw error
  })
  const stopped = Promise.withResolvers<Error | undefined>()
  const servers: Server[] = [local]
  const sockets = new Set<Socket>()
  let record: SigningRecord | undefined
  let isStopping = false
  const stop = (error?: Error) => {
    if (isStopping) return
    isStopping = true
    for (const server of servers) server.close()
    for (const each of sockets) each.destroy()
    giveBack(record, unlock).then(
      () => stopped.resolve(error),
      (failure: Error) => stopped.resolve(error ?? failure),
    )
  }
  try {
    const { hash: genesisHash, faultModel } = genesis
    const signer = createSigner(votingSeed)
    const inputOf = (kind: SignedKind, bytes: Uint8Array) => signingInput({ kind, genesisHash, bytes })
    const { file = new NodeRecordFile(paths.signingRecord) } = options
    const sign = (kind: SignedKind, bytes: Uint8Array) => signer.sign(inputOf(kind, bytes))
    record = await SigningRecord.open({ file, genesisHash, faultModel, votingKey, sign })
    if (record.halted === 'exported') throw exportedElsewhere(home)
    const server = new SignerServer({
      record,
      genesisHash,
      votingKey,
      vrfKey: vrf.publicKey,
      ...(options.attests === true ? { attestingKey: deriveAttestingKey(votingSeed, genesisHash) } : {}),
      open: deriveOpeningKey(votingSeed, genesisHash),
      prove: (alpha) => vrf.prove(alpha),
      vouch: (peer) => {
        const until = Date.now() + delegationMs
        const bytes = encodeDelegationBody({ peer, until })
        return { until, signature: signer.sign(signingInput({ kind: 'validator-node', genesisHash, bytes })) }
      },
      isOwn: ({ kind, bytes, signature }: SignedPayload) =>
        verifySignature({ publicKey: votingKey, message: inputOf(kind, bytes), signature }),
      log,
      onFatal: (error) => stop(toError(error)),
    })
    const keep = (stream: Socket) => {
      sockets.add(stream)
      stream.on('close', () => sockets.delete(stream))
    }
    let nodeCount = 0
    local.on('connection', (stream) => {
      keep(stream)
      server.serve(stream, `local node ${++nodeCount}`)
    })
    const addresses = [socket]
    if (listen !== undefined) {
      const identity = createTlsIdentity(
        new Uint8Array(hkdfSync('sha256', votingSeed, '', 'diseq/1/signer-tls', 32)),
      )
      const untrusted = new Set<string | undefined>()
      const remote = serveTls({
        identity,
        allowed: new Set(nodes),
        onNode: (stream, key) => server.serve(stream, `node ${key.slice(0, 16)} at ${stream.remoteAddress}`),
        onUntrustedPeer: (stream, key) => {
          if (untrusted.size < untrustedMax && !untrusted.has(key)) {
            untrusted.add(key)
            const about = { address: stream.remoteAddress, nodeKey: key }
            log.warn(about, 'rejected a node that is not listed in --node')
          }
          server.refuse(
            stream,
            `this node is not authorized by the signer; start the signer with --node ${key ?? 'KEY'}`,
          )
        },
      })
      remote.on('connection', keep)
      remote.on('tlsClientError', (error) => log.debug({ error }, 'a TLS connection failed'))
      await listening(remote, listen)
      servers.push(remote)
      const { port } = remote.address() as AddressInfo
      addresses.push(formatSignerAddress({ host: listen.host, port, key: identity.publicKey }))
    }
    warnWithoutSodium(log)
    log.info({ votingKey, signatures: record.signatureCount, addresses }, 'signer ready for node connections')
    return { addresses, stopped: stopped.promise, stop }
  } catch (error) {
    stop()
    await stopped.promise
    throw error
  }
}

/** @throws HomeError if a signer is already listening on this path, or a socket cannot be created there. */
async function assertFree(path: string, home: string): Promise<void> {
  // The OS would report these cases as a misleading "invalid argument" and "permission denied".
  const sizeBytes = Buffer.byteLength(path)
  const problem =
    sizeBytes > socketPathBytesMax
      ? `a socket path is limited to ${socketPathBytesMax} bytes, but this one has ${sizeBytes}`
      : exists(dirname(path))
        ? undefined
        : 'the directory does not exist'
  if (problem !== undefined)
    throw new HomeError('wrong-config', `${path}: ${problem}; choose another --socket`)
  const there = lstatSync(path, { throwIfNoEntry: false })
  if (there !== undefined && !there.isSocket())
    throw new HomeError(
      'wrong-config',
      `${path}: a file that is not a socket already exists; choose another --socket`,
    )
  if (await isAnswered(path))
    throw new HomeError('exists', `${path}: a signer for ${home} is already running; stop it first`)
}

/** Listens on a socket accessible only to this user, replacing any stale socket left by a killed signer. */
async function listenLocally(path: string): Promise<Server> {
  rmSync(path, { force: true })
  const server = createServer()
  const mask = process.umask(0o177)
  try {
    await listening(server, { path: path })
  } catch (error) {
    throw Object.assign(
      new HomeError('wrong-config', `${path}: ${(error as Error).message}; choose another --socket`),
      {
        cause: error,
      },
    )
  } finally {
    process.umask(mask)
  }
  return server
}

function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect(path)
    const end = (isThere: boolean) => {
      probe.destroy()
      resolve(isThere)
    }
    probe.on('connect', () => end(true))
    probe.on('error', () => end(false))
  })
}

function listening(server: Server, where: { path: string } | HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen(where, () => {
      server.off('error', reject)
      resolve()
    })
  })
}
