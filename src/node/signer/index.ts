// The remote signer, which holds a validator's keys in a separate process: its server and the node's client.
export { SignerClient, type SignerClientOptions } from './client.ts'
export { type Client, SignerService } from './service.ts'
export type { Introduction, MethodParams, SignerAnswer } from './methods.ts'
export { SignerServer, type SignerServerOptions } from './server.ts'
export { connectTls, serveTls, type TlsIdentity, createTlsIdentity } from './tls.ts'
export { Failover } from './failover.ts'
export { type SignerState, signerProtocol } from './wire.ts'
