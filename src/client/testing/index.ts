// `diseq/testing`: a temporary network of real nodes, for an application's own tests. In Node only.
export { type NetworkOptions, startNetwork, type TestNetwork } from './network.ts'
