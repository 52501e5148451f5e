// Local keys: the node key signs batches and receipts, and the validator keys sign votes and VRF proofs. The seeds
// stay in this file's closures; the rest of the node only gets functions.
import type { WarningView } from '../../api/index.ts'
import {
  createSigner,
  createVrfProver,
  publicKeyOf,
  signingInput,
} from '../../../core/crypto/native/index.ts'
import { HomeError, type NodeIdentity, readIdentity } from '../../../state/home/home.ts'
import type { NodeKeys } from '../../../state/home/keys.ts'
import type { Network } from '../../network/index.ts'
import { type AnySigning, type ValidatorSets, Signing, usedElsewhere } from '../../replica/index.ts'
import type { AttestingKey, Keys, Log } from '../../replica/ports.ts'
import {
  type ChainStore,
  checkAgainstDatabase,
  giveBack,
  lockRecord,
  type RecordFile,
  SigningRecord,
} from '../../../state/storage/index.ts'
import type { Genesis, Height, SignedKind } from '../../../core/types/index.ts'
import type { ReceiptSigner } from '../proofs/proof-maker.ts'
import { deriveAttestingKey } from './attesting-key.ts'
import { type OpeningKey, deriveOpeningKey } from './opening-key.ts'

/** The part of an identity that every node holds locally, even with a remote signer. */
export interface LocalIdentity {
  readonly genesis: Genesis
  readonly keys: Pick<NodeKeys, 'nodeSeed'>
}

/** A node's signing capability, with its keys wrapped as functions for the replica. */
export interface Role {
  readonly keys: Keys
  /** Returns the key for Ethereum attestations; undefined if the remote signer refuses to attest. */
  readonly attestingKey: () => Promise<AttestingKey | undefined>
  readonly open: OpeningKey
  readonly signing?: AnySigning
  readonly problem?: SigningProblem
  /** Presents a delegation to peers: this node acts for a validator that is registered with a different node key.
   *  Returns a function that stops renewing the delegation. */
  readonly present?: (network: Pick<Network, 'present' | 'peerId'>) => () => void
  /** With a remote signer: the saved height of a signed block that this node lacks, or 0. */
  readonly missingBlock?: { readonly height: Height; readonly save: (height: Height) => void }
  /** A warning if the remote signer's clock differs from this node's. */
  readonly clockWarning?: () => WarningView | undefined
}

/** Wraps the node key as functions. */
export function createNodeKeys({ genesis, keys }: LocalIdentity): Pick<Keys, 'nodeKey' | 'signBatch'> {
  const signer = createSigner(keys.nodeSeed)
  return {
    nodeKey: signer.publicKey,
    signBatch: (bytes) => signer.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes })),
  }
}

function keysOf({ genesis, keys }: NodeIdentity): Keys {
  const prover = createVrfProver(keys.vrfSeed)
  return {
    ...createNodeKeys({ genesis, keys }),
    votingKey: publicKeyOf(keys.votingSeed),
    proveVrf: (alpha) => prover.prove(alpha),
  }
}

/** Signs receipts with the node key, whether or not the node is a validator. */
export function createReceiptSigner({ genesis, keys }: LocalIdentity): ReceiptSigner {
  const signer = createSigner(keys.nodeSeed)
  const sign = (bytes: Uint8Array) =>
    signer.sign(signingInput({ kind: 'receipt', genesisHash: genesis.hash, bytes }))
  return { node: signer.publicKey, sign }
}

/** Why a validator's node will not sign until its operator intervenes. */
export type SigningProblem = NonNullable<ReturnType<typeof checkAgainstDatabase>>

/** Enables signing at the heights where the node is a validator. For double-sign protection, the signing record must be
 *  at least as recent as the database; otherwise the node only follows the chain and reports why.
 *  @throws HomeError `exported` */
export async function openSigning(options: {
  home: string
  path: string
  file: RecordFile
  store: ChainStore
  sets: ValidatorSets
  log: Log
  /** Registers the function that closes the record and releases its lock. */
  onLocked: (end: () => Promise<void>) => void
}): Promise<Role> {
  const { home, path, file, onLocked, store, sets, log } = options
  const identity = readIdentity(home)
  const { genesis, keys } = identity
  const own = keysOf(identity)
  const attestingKey = async () => deriveAttestingKey(keys.votingSeed, genesis.hash)
  const open = deriveOpeningKey(keys.votingSeed, genesis.hash)
  const signer = createSigner(keys.votingSeed)
  const sign = (kind: SignedKind, bytes: Uint8Array) =>
    signer.sign(signingInput({ kind, genesisHash: genesis.hash, bytes }))
  const votingKey = publicKeyOf(keys.votingSeed)
  const unlock = await lockRecord(path)
  let record: SigningRecord | undefined
  onLocked(() => giveBack(record, unlock))
  record = await SigningRecord.open({
    file,
    genesisHash: genesis.hash,
    faultModel: genesis.faultModel,
    votingKey,
    sign,
  })
  if (record.halted === 'exported') throw exportedElsewhere(home)
  const halt = await record.compareWithDatabase(store.signingNumber)
  const problem = checkAgainstDatabase(record, store.signingNumber)
  if (problem !== undefined) {
    log.error({ code: problem.code, path, ...halt }, problem.reason)
    return { keys: own, attestingKey, open, problem }
  }
  if (record.halted !== undefined) log.error({ path }, usedElsewhere)
  else if (record.gap !== undefined && sets.indexOf(votingKey) !== undefined) {
    log.warn(
      { path },
      "the signing record may be incomplete; signing is paused until peers report this validator's previous signatures",
    )
  }
  return { keys: own, attestingKey, open, signing: new Signing({ record, votingKey, sets, log }) }
}

/** The error for a home whose signing record was exported, which releases up to 0.9.0 could do. */
export function exportedElsewhere(home: string): HomeError {
  const why = 'its signing record was exported, so its key may be in use on another machine'
  const goOn = `Once no other machine can use the key, run "diseq signing resume --home ${home}"`
  return new HomeError(
    'exported',
    `${home}: ${why}; running two nodes with one key causes double-signing. ${goOn}`,
  )
}
