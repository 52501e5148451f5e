// `diseq/light`: a light client that follows a network without trusting any of its nodes.
export { genesisBlock, type TrustedBlock, trustCheckpoint, trustGenesis } from '../proofs/index.ts'
export { ForkError, LightClient, type LightClientOptions } from './light-client.ts'
