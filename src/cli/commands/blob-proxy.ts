// `diseq blob-proxy`: serves the blob API to a rollup, with failover between several nodes.
import { accessSync, constants } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { tokenPrefix } from '../../state/accounts/index.ts'
import { BlobServer, blobRequestBytes, ProxyMethods, Upstreams } from '../../node/blob-api/index.ts'
import { formatHostPort, type HostPort, type NodeConfig } from '../../state/home/config.ts'
import { claimDirectory } from '../../state/home/owner.ts'
import { requireRootsPath } from '../../state/home/root-paths.ts'
import { plainValue } from '../../state/home/text.ts'
import { BlobCallFile } from '../../node/process/blob-call-file.ts'
import { createLogger } from '../../node/process/log.ts'
import { makeFolderSync } from '../../state/storage/whole-file.ts'
import { errorMessage } from '../../util/errors.ts'
import { type CommonOptions, type Context, newCommand } from '../command.ts'
import { listenAddress } from '../config-flags.ts'
import { authorizationOf, takeCredentials } from '../credentials.ts'
import { Failure, UsageError } from '../errors.ts'

interface Options extends CommonOptions {
  readonly upstream: readonly string[]
  readonly listen: HostPort
  readonly clientCert?: string
  readonly allowAnonymous?: true
  readonly logLevel: NodeConfig['logLevel']
}

const maxConnections = 1_000

export function addBlobProxyCommand(program: Command, context: Context): void {
  newCommand(program, 'blob-proxy', 'serve the blob API to a rollup, with failover between nodes')
    .requiredOption(
      '--upstream <url...>',
      'blob API address of each node, the preferred one first',
      addUpstreams,
    )
    .addOption(
      new Option('--listen <host:port>', 'address for the rollup')
        .argParser(listenAddress)
        .default({ host: '127.0.0.1', port: 26_650 }, '127.0.0.1:26650'),
    )
    .option(
      '--allow-anonymous',
      'with --client-cert and no token or password: let every client that reaches the proxy use the certificate',
    )
    .action((options: Options) => runProxy(options, context))
}

async function runProxy(options: Options, { terminal }: Context): Promise<void> {
  const { upstream, listen, logLevel, json, clientCert, allowAnonymous } = options
  const log = createLogger({ logLevel, logFormat: 'auto' })
  const upstreams = new Upstreams(upstream, log)
  const conflict = await upstreams.conflict()
  if (conflict !== undefined)
    throw new UsageError(`--upstream: ${conflict.join(' and ')} belong to different chains`)
  const usesCertificate = clientCert !== undefined && upstream.some((url) => /^https:/i.test(url))
  const credentials = () => ({
    authorizations: upstream.flatMap((url) => authorizationOf(url) ?? []),
    hasPrivateCertificate: usesCertificate && allowAnonymous === undefined,
  })
  // With a port of the system's choice, no retry can reach a later process.
  const callsPath = listen.port === 0 ? undefined : callsPathOf(listen, terminal.env)
  try {
    await upstreams.start()
    // Read last, because a proxy that is still stopping may change the file until it frees the address.
    const calls = callsPath === undefined ? undefined : await BlobCallFile.open(callsPath, log)
    const server = new BlobServer(new ProxyMethods(upstreams, log, credentials, calls), {
      maxBodyBytes: blobRequestBytes,
      maxConnections,
      corsOrigins: [],
      // It has no option for a reverse proxy. A web page's POST or WebSocket names its origin, and is refused for that.
      checkHost: 'off',
      onFailure: (error, method) => log.error({ error, method }, 'a blob API call failed'),
    })
    const bound = await server.listen(listen)
    const { signal } = terminal.untilStopped({ isService: true })
    const address = `http://${formatHostPort(bound)}`
    terminal.print(
      json ? JSON.stringify({ address, upstreams: upstreams.urls }) : `Running: blob API at ${address}`,
    )
    log.info({ signal: await signal }, 'stopping')
    await server.close()
    await calls?.flush()
  } finally {
    upstreams.stop()
    terminal.endSoon?.()
  }
}

/** The file of the open `blob.Submit` calls. It is named by the address, at which only one proxy can listen.
 *  @throws Failure */
function callsPathOf({ host, port }: HostPort, env: Context['terminal']['env']): string {
  try {
    const directory = join(env.XDG_STATE_HOME || join(homedir(), '.local/state'), 'diseq')
    claimDirectory(directory)
    requireRootsPath(directory, { remedy: 'run it as another user' })
    makeFolderSync(directory, 0o700)
    accessSync(directory, constants.W_OK)
    return join(directory, `blob-calls-${encodeURIComponent(host)}-${port}`)
  } catch (error) {
    throw new Failure(
      `the proxy cannot store its open calls (${errorMessage(error)}); set XDG_STATE_HOME to a writable directory that outlasts a restart`,
    )
  }
}

/** Also accepts a comma-separated list, a node's `blobApi` value (HOST:PORT), and a `ws://` URL from a rollup's
 *  config. */
function addUpstreams(text: string, before: readonly string[] | undefined): readonly string[] {
  const urls = plainValue(text)
    .split(/[,\s]+/)
    .filter((part) => part !== '')
    .map((part) => (/^[^/]+:\d+$/.test(part) ? `http://${part}` : part.replace(/^ws/i, 'http')))
  const isAddress = (url: string) => /^https?:\/\/[^/]/i.test(url) && URL.canParse(url)
  if (urls.length === 0 || !urls.every(isAddress))
    throw new InvalidArgumentError('Expected a URL such as http://127.0.0.1:26658.')
  return [...(before ?? []), ...urls.map(takeUpstreamCredentials)]
}

/** A rollup's URL may have its token in `?token=`, which must not reach the log. */
function takeUpstreamCredentials(text: string): string {
  const url = new URL(text)
  const token = url.searchParams.get('token')?.trim()
  if (!token?.startsWith(tokenPrefix)) return takeCredentials(text)
  url.searchParams.delete('token')
  return takeCredentials({ url: url.href, token })
}
