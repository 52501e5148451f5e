// The layout of a node's home directory.
import { join } from 'node:path'
import { behindLinks } from '../storage/whole-file.ts'

export interface HomePaths {
  readonly config: string
  readonly genesis: string
  /** Optional: who may read and write through this node. The option `accountsFile` may name another file. */
  readonly accounts: string
  /** What the accounts have spent of their quotas. */
  readonly balances: string
  /** The `blob.Submit` calls whose clients have not received a result, so that their retries are recognized. */
  readonly blobCalls: string
  /** When and from where peers and tokens were last seen. */
  readonly lastSeen: string
  /** The incoming validators of the change requests that this node's validator has signed. */
  readonly incoming: string
  /** Optional, written only by release 0.9.0: for each denied validator, the new keys in the change requests that were
   *  open when it was denied. */
  readonly denials: string
  /** The denials that each validator's node last announced (protocol C11). */
  readonly announcedDenials: string
  /** The open change requests that the node has found on the chain, and the ids that it has seen. */
  readonly requests: string
  /** Optional: the tokens and peers of a backup or snapshot that the operator has not confirmed yet. */
  readonly heldAccess: string
  /** Optional: the guards, such as `permissioned`, that the node has had. They stay on unless the operator turns them
   *  off. */
  readonly guards: string
  /** Holds the path of the accounts file that the node last loaded. While it exists, the node refuses to start without
   *  accounts. */
  readonly hadAccounts: string
  /** Exists while the node is permissioned because a peer that supplies its blocks is (protocol C14). */
  readonly hostPermissioned: string
  /** Exists once the home needs none of the upgrade steps in access-checks.ts. */
  readonly upgraded: string
  /** Optional: a block that the operator trusts out of band. */
  readonly checkpoint: string
  readonly keys: string
  readonly votingSeed: string
  readonly nodeSeed: string
  /** Exists only if the validator's VRF key has its own secret. */
  readonly vrfSeed: string
  /** Optional: the public key of each encrypted key file that this home has had. */
  readonly encryptedKeys: string
  /** LevelDB: the chain, the pool, the trie. */
  readonly database: string
  /** The damaged database whose blocks are being salvaged; exists only during repair. */
  readonly damagedDatabase: string
  /** The database that state sync is downloading, which starts at the latest era. */
  readonly joiningDatabase: string
  /** The old database, for the moment in which the one from state sync replaces it. */
  readonly leftDatabase: string
  /** This node's signatures, for double-sign protection. Stored outside the database, so that restoring one never rolls
   *  back the other. */
  readonly signingRecord: string
  /** Socket of the remote signer that uses this home's keys and signing record. */
  readonly signerSocket: string
  /** If `history` is a period: how long the node has been running since it received its blocks, which limits their
   *  pruning. */
  readonly blockAges: string
  /** With a remote signer: the height of the last block that the signer has signed, as long as this node lacks that
   *  block. */
  readonly missingBlock: string
  /** Forks that the node has detected, and the block that its operator chose in each. */
  readonly forks: string
  /** Address bindings and signed lists of the validators that attest for Ethereum contracts. */
  readonly attesters: string
  /** The peers' last known addresses. */
  readonly peers: string
  /** Left in a moved home's old directory, naming the new one. */
  readonly movedTo: string
  /** Exists while a restore writes to the home, and after one was interrupted. */
  readonly restoring: string
  /** Exists in a home that was restored as a rehearsal, which must not start. */
  readonly rehearsal: string
  /** In Kubernetes: the pod name and peer id that this home was last checked for, so that another pod does not use its
   *  keys. */
  readonly pod: string
  /** The node's log, which `devnet` writes. */
  readonly log: string
  /** PID of the running node. */
  readonly processId: string
  /** HTTP address of the running node, which flags or environment variables may have overridden. */
  readonly address: string
  /** The options that the running node has started with. */
  readonly runningSettings: string
  /** On a running node: a token that may read everything, for commands that use this home. */
  readonly token: string
  /** Create this file to request a heap snapshot; the node deletes it and writes `heap`. */
  readonly heapRequest: string
  /** Heap snapshot, written on request. It contains the secret keys. */
  readonly heap: string
}

export function homePaths(home: string): HomePaths {
  const keys = join(home, 'keys')
  // Follow a symlink to the real database directory. Replacement databases are renamed into place, so they must be
  // created beside it, on the same disk.
  const database = behindLinks(join(home, 'database'))
  return {
    config: join(home, 'config.yaml'),
    genesis: join(home, 'genesis.json'),
    accounts: join(home, 'accounts.yaml'),
    balances: join(home, 'balances.json'),
    blobCalls: join(home, 'blob-calls'),
    lastSeen: join(home, 'last-seen.json'),
    incoming: join(home, 'incoming.json'),
    denials: join(home, 'denials.json'),
    announcedDenials: join(home, 'announced-denials.json'),
    requests: join(home, 'requests.json'),
    heldAccess: join(home, 'held-access.json'),
    guards: join(home, 'guards.yaml'),
    hadAccounts: join(home, 'had-accounts'),
    hostPermissioned: join(home, 'host-permissioned'),
    upgraded: join(home, 'upgraded'),
    checkpoint: join(home, 'checkpoint.json'),
    keys,
    votingSeed: join(keys, 'voting.seed'),
    nodeSeed: join(keys, 'node.seed'),
    vrfSeed: join(keys, 'vrf.seed'),
    encryptedKeys: join(home, 'encrypted-keys'),
    database,
    damagedDatabase: `${database}.damaged`,
    joiningDatabase: `${database}.joining`,
    leftDatabase: `${database}.left`,
    signingRecord: behindLinks(join(home, 'signing-record')),
    signerSocket: join(home, 'signer.sock'),
    blockAges: join(home, 'block-ages'),
    missingBlock: join(home, 'missing-block'),
    forks: join(home, 'forks.json'),
    attesters: join(home, 'attesters.json'),
    peers: join(home, 'peers.json'),
    movedTo: join(home, 'MOVED'),
    restoring: join(home, 'RESTORING'),
    rehearsal: join(home, 'REHEARSAL'),
    pod: join(home, 'pod'),
    log: join(home, 'node.log'),
    processId: join(home, 'node.pid'),
    address: join(home, 'node.url'),
    runningSettings: join(home, 'node.settings'),
    token: join(home, 'node.token'),
    heapRequest: join(home, 'node.heap-wanted'),
    heap: join(home, 'node.heapsnapshot'),
  }
}
