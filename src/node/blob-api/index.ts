// The blob API: the subset of Celestia's node JSON-RPC API that rollups use, served from DISEQ's chain.
export { Methods } from './methods.ts'
export type { CallStore, OpenCall } from './ports.ts'
export { ProxyMethods } from './proxy/proxy-methods.ts'
export { Upstreams } from './proxy/upstreams.ts'
export { callsMax } from './retries.ts'
export { BlobServer, blobRequestBytes, type BlobServerOptions } from './server.ts'
