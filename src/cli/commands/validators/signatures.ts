// Reads signatures from files, finds a home's key in a request, and signs an incoming validator's readiness confirmation.
import { homePaths } from '../../../state/home/home-paths.ts'
import { peerIdOfHome, publicKeysOfSeeds, readVotingKeys } from '../../../state/home/keys.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { type SignatureWithSource, readyWindowMs, signReadiness } from '../../../state/membership/collect.ts'
import {
  isDamagedFile,
  type RequestFile,
  readSignatureFile,
  type SignatureFile,
} from '../../../state/membership/files.ts'
import type { ValidatorIndex } from '../../../core/types/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatText, formatTime } from '../../format.ts'
import { NotYet } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'
import type { OwnNode } from './own-node.ts'

export function readSignatures(paths: readonly string[], terminal: Terminal): SignatureWithSource[] {
  return paths.flatMap((source): SignatureWithSource[] => {
    const text = readTextFile(source)
    const signature = readSignatureFile(text, source)
    if (isDamagedFile(text))
      terminal.note(
        `${formatText(source)}: ignored, because it is empty or damaged; if it is a signature, ask for it again.`,
      )
    return signature === undefined ? [] : [{ source, file: signature }]
  })
}

/** A node refuses a request if a readiness confirmation refers to a block that the node does not have. @throws
 *  NotYet */
export function requireConfirmedBlocks(
  request: RequestFile,
  found: readonly SignatureWithSource[],
  { status, address }: OwnNode,
): void {
  for (const { source, file } of found)
    if (file.kind === 'ready' && file.requestHash === request.hash && file.ready.height > status.finalHeight)
      throw new NotYet(`${source}: refers to block ${file.ready.height}, which ${address} does not have yet`)
}

/** A home's voting key, and its index in a request. */
interface OwnKey {
  readonly index: ValidatorIndex
  readonly votingSeed: Uint8Array
}

/** Finds a home's entry in a request by its voting key; undefined if there is none.
 *  @throws Failure if the entry is incoming and has a key that is not the home's. With another VRF key, the validator's own
 *  proofs would be invalid, and with another node key, someone else's node would be admitted in its name. */
export function ownKeyIn(file: RequestFile, { set }: OwnNode, home: string): OwnKey | undefined {
  const seeds = readVotingKeys(home)
  const { votingKey, vrfKey } = publicKeysOfSeeds(seeds)
  const index = file.request.validators.findIndex((entry) => entry.votingKey === votingKey)
  const entry = file.request.validators[index]
  if (entry === undefined) return undefined
  // A remote signer's home has no node key. `confirmReadiness` compares the entry with the node itself.
  const hasOwnNode = !isThere(homePaths(home).nodeSeed) || entry.peerId === peerIdOfHome(home)
  if (set.validators[index]?.power || (hasOwnNode && entry.vrfKey === vrfKey))
    return { index, votingSeed: seeds.votingSeed }
  throw new Failure(
    `${home}: the request has this home's voting key, but another ${hasOwnNode ? 'VRF' : 'node'} key; ask for a new request with the output of "diseq keys"`,
  )
}

/** Like `ownKeyIn`. @throws UsageError if the request does not list the home's voting key. */
export function requireOwnKey(file: RequestFile, own: OwnNode, home: string): OwnKey {
  const key = ownKeyIn(file, own, home)
  if (key !== undefined) return key
  throw new UsageError(
    `${home}: the request does not include this home's voting key; is it for another node?`,
  )
}

/** Confirms readiness at the node's latest final block. @throws Failure while its signing record would keep it from
 *  signing soon. */
export function confirmReadiness(
  file: RequestFile,
  own: OwnNode,
  { votingSeed, index }: OwnKey,
): SignatureFile {
  const { status, address } = own
  const { finalHeight, finalBlockId, signing } = status
  const { peerId } = file.request.validators[index] ?? {}
  // Another node's status does not show whether the incoming validator has caught up.
  if (status.peerId !== peerId)
    throw new Failure(
      `${address}: not the incoming validator's node (${peerId}); pass its address with --node`,
    )
  // After every start, a node asks its peers what its key has signed.
  if (signing?.obstacle !== undefined)
    throw new (signing.obstacleCode === 'awaits-others' ? NotYet : Failure)(`${address}: ${signing.obstacle}`)
  // The pool compares a confirmation with the clock, and a block with its own time.
  if (status.finalBlockTime > Date.now() + readyWindowMs)
    throw new Failure(
      `${address}: the latest block's time, ${formatTime(status.finalBlockTime)}, is over an hour ahead of this machine's clock; correct the clock, or if it is right, wait: no validator can join until then`,
    )
  const confirmation = { validator: index, time: Date.now(), height: finalHeight, blockId: finalBlockId }
  return signReadiness(file, confirmation, votingSeed)
}
