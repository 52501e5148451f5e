// The interface of the testbeds on which a hostile run starts its nodes: network namespaces of this machine
// (namespaces.ts) and containers (compose.ts).
import type { Genesis } from '../../src/core/types/index.ts'
import type { NameServer } from '../support/name-server.ts'
import type { NodeHttp } from '../support/node-http.ts'
import type { CommandEnd } from './command.ts'
import type { Cut } from './deployment.ts'
import type { FaultKind, Link, Manifest } from './manifest.ts'

export interface LinkRule extends Link {
  /** Share of the packets that are dropped; 100 cuts the link. */
  readonly lossPercent: number
  readonly cut: Cut
}

export interface TestbedSigner {
  readonly home: string
  start(): Promise<void>
  kill(): Promise<void>
}

export interface TestbedNode extends NodeHttp {
  /** Folder of this machine with the node's home. */
  readonly home: string
  /** The signer that has its keys and its signing record, if it has none itself. */
  readonly signer?: TestbedSigner | undefined
  /** Process id as this process sees it; undefined while the node does not run. */
  readonly pid: number | undefined
  readonly isRunning: boolean
  /** Exit code or signal of the last run; undefined while the node runs. */
  readonly ending: number | string | undefined
  /** Resolves when the node serves HTTP. @throws with the end of its log if it ends instead. */
  start(): Promise<void>
  /** Stops the node as an operator would. @throws unless it ends by itself without an error. */
  stop(): Promise<void>
  kill(): Promise<void>
  pause(): Promise<void>
  resume(): Promise<void>
  /** Connects or disconnects the node's network, HTTP included. */
  setPlugged(isPlugged: boolean): Promise<void>
  /** Undefined removes the limit. */
  setRate(kbitPerSecond: number | undefined): Promise<void>
  /** Fills the disk completely. Only for the node with the small disk. */
  fillDisk(): Promise<void>
  freeDisk(): Promise<void>
  /** Difference between its clock and this machine's. Only for the node with a clock of its own. */
  setClock(offsetMs: number): Promise<void>
  /** Runs a `diseq` command on its home while the node does not run. */
  diseq(command: string): Promise<CommandEnd>
  /** The last lines of its log, over all runs. */
  tail(lines: number): string
  /** Log of the last run. */
  logOfLastRun(): string
}

export interface Testbed {
  readonly genesis: Genesis
  /** Validators in the order of genesis, then sentries. */
  readonly nodes: readonly TestbedNode[]
  /** Addresses at which an outside peer on this machine finds the public ones. */
  readonly p2pAddresses: readonly string[]
  /** Identity of an outside peer that even a closed deployment allows. */
  readonly listenerSeed?: Uint8Array
  /** In the order in which nodes ask them. */
  readonly nameServers?: readonly NameServer[]
  /** Where the testbed falls short of the deployment. */
  readonly shortfalls?: readonly string[]
  /** Faults that cannot be made here, with the reason. */
  readonly missing: ReadonlyMap<FaultKind, string>
  /** Sets all cut or lossy links; all others work. While there are any, outside peers cannot connect to any node,
   *  because they would carry gossip from one side to the other. */
  setLinks(rules: readonly LinkRule[]): Promise<void>
  /** Number of packets dropped by rules so far. */
  droppedPackets(): Promise<number>
  /** Stops all processes and removes everything that was created. */
  close(): Promise<void>
}

/** Prepares the testbed and the homes for a manifest without starting a node. @param folder an empty folder for homes
 *  and logs. */
export type CreateTestbed = (options: {
  manifest: Manifest
  folder: string
  /** Bug to inject into every node (bugs.ts). Not possible in containers, which run the built program. */
  bug?: string | undefined
}) => Promise<Testbed>
