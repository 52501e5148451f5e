// Starts the node's HTTP servers: the API, the internal API if it has its own address, and the blob API. They share
// the connection budget that the open file limit leaves for HTTP.
import type { Accounts } from '../../state/accounts/index.ts'
import {
  type ApiOptions,
  type ApiPorts,
  type ApiServer,
  createServer,
  defaultApiOptions,
  defaultRateLimit,
  type ReadBudget,
  type ReplyTime,
  readPage,
  type WriteBudget,
} from '../api/index.ts'
import { BlobServer, blobRequestBytes, Methods } from '../blob-api/index.ts'
import { loadSodium } from '../../core/crypto/native/index.ts'
import type { HostPort } from '../../state/home/option-types.ts'
import type { NodeConfig } from '../../state/home/options.ts'
import type { Log } from '../replica/ports.ts'
import { BlobCallFile } from './blob-call-file.ts'
import { budgetShare } from './memory-limit.ts'
import { pageFolder, softwareVersion } from './version.ts'

/** What all servers of a node share. */
export interface Budgets {
  readonly readBudget: ReadBudget
  readonly writeBudget: WriteBudget
}

interface ServerOptions {
  readonly config: NodeConfig
  readonly ports: ApiPorts
  readonly accounts: Accounts
  readonly budgets: Budgets
  readonly log: Log
  readonly blobCallsPath: string
  /** Each API server is appended here when created. */
  readonly servers: ApiServer[]
  /** Connection limit for all servers combined. */
  readonly maxConnections: () => number
  /** Calls `listener` when the limit may have changed, because the validator set or the listed peers did. */
  readonly onShareChange: (listener: () => void) => void
  readonly onReply: (reply: ReplyTime) => void
  /** Called just before a server takes its address. */
  readonly beforeListen: () => Promise<void> | undefined
  /** Starts a component that is stopped with the node. */
  readonly startPart: (start: () => Promise<void>, stop: () => Promise<void>) => Promise<void>
}

/** `http://host:port` of each server. */
interface ServerAddresses {
  readonly httpAddress: string
  readonly internalHttpAddress: string | undefined
  readonly blobApiAddress: string | undefined
}

/** Share of the connections for each server other than the main API. */
const smallShare = 1 / 8
type Share = 'large' | 'small'

export async function openServers(options: ServerOptions): Promise<ServerAddresses> {
  const { config, ports, log, servers, startPart } = options
  const { http, internalHttp, blobApi, maxBodyBytes, corsOrigins } = config
  const smallCount = [internalHttp, blobApi].filter((address) => address !== undefined).length
  const shares = () => {
    const all = options.maxConnections()
    const small = Math.ceil(all * smallShare)
    return { large: all - smallCount * small, small }
  }
  const listen = async (at: HostPort, server: ApiServer | BlobServer, share: Share): Promise<string> => {
    let bound = at
    options.onShareChange(() => server.limitConnections(shares()[share]))
    await startPart(
      async () => {
        if (!(server instanceof BlobServer)) await server.app.ready()
        await options.beforeListen()
        bound = await server.listen(at)
      },
      () => server.close(),
    )
    const { host, port } = bound
    return `http://${host.includes(':') ? `[${host}]` : host}:${port}`
  }
  const shared = apiOptionsOf(options)
  const serve = (at: HostPort, surface: ApiOptions['surface'], share: Share): Promise<string> => {
    const server = createServer(ports, { ...shared, surface, maxConnections: shares()[share] })
    servers.push(server)
    return listen(at, server, share)
  }
  const httpAddress = await serve(http, internalHttp === undefined ? 'all' : 'public', 'large')
  const internalHttpAddress =
    internalHttp === undefined ? undefined : await serve(internalHttp, 'internal', 'small')
  if (blobApi === undefined) return { httpAddress, internalHttpAddress, blobApiAddress: undefined }
  const calls = await BlobCallFile.open(options.blobCallsPath, log)
  await startPart(
    async () => undefined,
    () => calls.flush(),
  )
  const blobs = new BlobServer(new Methods(ports, options.budgets.writeBudget, calls), {
    maxBodyBytes: Math.max(maxBodyBytes, blobRequestBytes),
    budgetShare: budgetShare(),
    corsOrigins,
    checkHost: config.checkHost,
    trustedProxies: config.trustedProxies,
    accounts: options.accounts,
    genesisHash: ports.status().genesisHash,
    ...options.budgets,
    maxConnections: shares().small,
    onFailure: (error, method) => log.error({ error, method }, 'a blob API call failed'),
  })
  return { httpAddress, internalHttpAddress, blobApiAddress: await listen(blobApi, blobs, 'small') }
}

let builtPage: ReturnType<typeof readPage>

/** Reads now what a node would read from the program's files later, when it may no longer have the right to. */
export function preloadFiles(): void {
  loadSodium()
  explorerPage()
}

function explorerPage(): ReturnType<typeof readPage> {
  builtPage ??= readPage(pageFolder())
  return builtPage
}

function apiOptionsOf({ config, accounts, budgets, log, onReply }: ServerOptions): Partial<ApiOptions> {
  const page = explorerPage()
  return {
    version: softwareVersion(),
    ...(page === undefined ? {} : { page }),
    onReply,
    accounts,
    ...budgets,
    maxBodyBytes: config.maxBodyBytes,
    maxBodyBytesInFlight: Math.max(
      config.maxBodyBytes,
      defaultApiOptions.maxBodyBytesInFlight * budgetShare(),
    ),
    corsOrigins: config.corsOrigins,
    trustProxy: config.trustedProxies,
    checkHost: config.checkHost,
    onAdvice: (sentence) => log.warn({}, sentence),
    rateLimit: rateLimitOf(config),
  }
}

/** An operator's own rate applies to every request, however small. */
function rateLimitOf({
  rateLimitPerSecond,
  rateLimitBurst: burst,
}: ServerOptions['config']): ApiOptions['rateLimit'] {
  if (rateLimitPerSecond === undefined) return { ...defaultRateLimit, burst }
  return rateLimitPerSecond === 0 ? false : { requestsPerSecond: rateLimitPerSecond, burst }
}

/** Sums the stream statistics of all servers. */
export function totalOf(servers: readonly ApiServer[]): ReturnType<ApiServer['streamFigures']> {
  const total = { readers: 0, dropped: 0, bufferedBytes: 0 }
  for (const server of servers) {
    const { readers, dropped, bufferedBytes } = server.streamFigures()
    total.readers += readers
    total.dropped += dropped
    total.bufferedBytes += bufferedBytes
  }
  return total
}
