// Connects a node to the remote signer that holds its validator's keys. The node learns from the signer which
// validator it is.
import { connect } from 'node:net'
import { decodingLimits } from '../../../core/codec/index.ts'
import { HomeError } from '../../../state/home/home.ts'
import type { SignerAddress } from '../../../state/home/signer-address.ts'
import { SharedSigning, type ValidatorSets } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import { connectTls, createTlsIdentity, SignerClient } from '../../signer/index.ts'
import { Bookmark, type ChainStore } from '../../../state/storage/index.ts'
import { attestingKeyAt } from './attesting-key.ts'
import { DelegationRenewal } from './delegation-renewal.ts'
import { createNodeKeys, type LocalIdentity, type Role } from './own-keys.ts'

/** Resolves once connected to the signer. @throws HomeError in the synchronous fault model. */
export async function reachSigner(options: {
  readonly address: SignerAddress
  readonly missingBlockPath: string
  readonly localIdentity: LocalIdentity
  readonly store: Pick<ChainStore, 'signingNumber' | 'noteSigningNumber'>
  readonly sets: ValidatorSets
  readonly log: Log
  /** Registers the function that closes the connection. */
  readonly onOpen: (close: () => void) => void
  /** Called if the database cannot be written. */
  readonly onFatal: (error: unknown) => void
}): Promise<Role> {
  const { address, localIdentity, store, sets, log, onOpen, onFatal } = options
  const { genesis, keys } = localIdentity
  if (genesis.faultModel === 'synchronous')
    throw new HomeError(
      'wrong-config',
      "signer: the synchronous fault model does not support a remote signer, because late votes are unsafe; use the keys in the node's home",
    )
  const missingBlock = await openMissingBlock(options.missingBlockPath, log)
  const identity = createTlsIdentity(keys.nodeSeed)
  const signer = new SignerClient({
    connect: () =>
      'path' in address
        ? connect(address.path)
        : connectTls({ ...address, signerKey: address.key, identity }),
    host: 'host' in address ? address.host : undefined,
    genesisHash: genesis.hash,
    databaseNumber: () => store.signingNumber,
    onNumber: (number) => void store.noteSigningNumber(number).catch(onFatal),
    log,
  })
  onOpen(() => signer.close())
  const { votingKey, entries } = await signer.met
  // A node with a fresh database must sync first to learn which validators have joined.
  if (sets.indexOf(votingKey) === undefined)
    log.warn({ votingKey }, "the signer's key is not in the known validator set; running as a follower")
  const { entriesMax } = decodingLimits(genesis)
  const renewal = new DelegationRenewal({ signer, votingKey, sets, log })
  return {
    keys: {
      ...createNodeKeys(localIdentity),
      votingKey,
      proveVrf: (alpha) => signer.ask('prove', { alpha }),
    },
    attestingKey: () =>
      attestingKeyAt(signer).catch(({ message: reason }: Error) => {
        log.warn(
          { reason },
          'voting but not attesting: start the signer with --attest, then restart this node',
        )
        return undefined
      }),
    open: (requests) => signer.ask('open', { requests }),
    signing: new SharedSigning({ signer, votingKey, sets, entriesMax, entries, log }),
    present: (network) => renewal.start(network),
    clockWarning: () => renewal.clockWarning,
    missingBlock,
  }
}

async function openMissingBlock(path: string, log: Log): Promise<NonNullable<Role['missingBlock']>> {
  const file = new Bookmark(path)
  const [height = 0] = await file.read()
  const onFailure = (error: unknown) =>
    log.warn({ path, error }, 'could not save the height of a missing block')
  return { height, save: (latest) => void file.write([latest]).catch(onFailure) }
}
