// The signatures that `submit` adds itself: those in files, and an incoming validator's readiness confirmation.
import { readTextFile } from '../../../home/text.ts'
import { type SignatureWithSource, readyWindowMs, signReadiness } from '../../../membership/collect.ts'
import {
  isDamagedFile,
  type RequestFile,
  readSignatureFile,
  type SignatureFile,
} from '../../../membership/files.ts'
import { Failure } from '../../errors.ts'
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

/** Confirms readiness at the node's latest final block. @throws Failure while its signing record would keep it from
 *  signing soon. */
export function confirmReadiness(
  file: RequestFile,
  {
    own,
    votingSeed,
    index,
  }: { readonly own: OwnNode; readonly votingSeed: Uint8Array; readonly index: number },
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
