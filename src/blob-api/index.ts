// The JSON-RPC API of a Celestia node, as far as rollups use it, over DISEQ's chain.
export { Methods } from './methods.ts'
export { ProxyMethods } from './proxy/proxy-methods.ts'
export { Upstreams } from './proxy/upstreams.ts'
export { BlobServer, blobRequestBytes, type BlobServerOptions } from './server.ts'
