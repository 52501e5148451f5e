// Paths in the home of a node.
import { join } from 'node:path'
import { behindLinks } from '../storage/whole-file.ts'

export interface HomePaths {
  readonly config: string
  readonly genesis: string
  /** A block that the operator trusts from elsewhere, if there is one. */
  readonly checkpoint: string
  readonly keys: string
  readonly votingSeed: string
  readonly nodeSeed: string
  /** Exists only if the validator's VRF key has its own secret. */
  readonly vrfSeed: string
  /** LevelDB: the chain, the pool, the trie. */
  readonly database: string
  /** A damaged database whose blocks go into the new one; only during a repair. */
  readonly damagedDatabase: string
  /** A database that begins at the newest era, while the node collects it (node/history/joining.ts). */
  readonly joiningDatabase: string
  /** The database that such a one replaces; only for a moment. */
  readonly leftDatabase: string
  /** Record of this node's signatures. It is apart from the database, so that restoring one never sets the other
   *  back. */
  readonly signingRecord: string
  /** Socket of the signer that uses this home's keys and signing record. */
  readonly signerSocket: string
  /** Two final blocks of one height, if the node met them, and the one that its operator chose. */
  readonly forks: string
  /** Cards and signed lists of the validators that sign for contracts on Ethereum. */
  readonly attesters: string
  /** Addresses at which peers were last reached. */
  readonly peers: string
  /** Says where the home went, in its old place. */
  readonly movedTo: string
  /** The node's log, which `devnet` writes. */
  readonly log: string
  /** Id of the process that runs the node. */
  readonly processId: string
  /** HTTP address of the running node. Flags and variables may have chosen another than the config's. */
  readonly address: string
  /** Made by who wants `heap` written; the node takes it away and writes. */
  readonly heapRequest: string
  /** The node's memory, written on request. It contains the keys. */
  readonly heap: string
}

export function homePaths(home: string): HomePaths {
  const keys = join(home, 'keys')
  // Others take the place of the database, so they lie beside it, on its disk.
  const database = behindLinks(join(home, 'database'))
  return {
    config: join(home, 'config.yaml'),
    genesis: join(home, 'genesis.json'),
    checkpoint: join(home, 'checkpoint.json'),
    keys,
    votingSeed: join(keys, 'voting.seed'),
    nodeSeed: join(keys, 'node.seed'),
    vrfSeed: join(keys, 'vrf.seed'),
    database,
    damagedDatabase: `${database}.damaged`,
    joiningDatabase: `${database}.joining`,
    leftDatabase: `${database}.left`,
    signingRecord: behindLinks(join(home, 'signing-record')),
    signerSocket: join(home, 'signer.sock'),
    forks: join(home, 'forks.json'),
    attesters: join(home, 'attesters.json'),
    peers: join(home, 'peers.json'),
    movedTo: join(home, 'MOVED'),
    log: join(home, 'node.log'),
    processId: join(home, 'node.pid'),
    address: join(home, 'node.url'),
    heapRequest: join(home, 'node.heap-wanted'),
    heap: join(home, 'node.heapsnapshot'),
  }
}
