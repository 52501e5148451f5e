// `diseq validators ready` and `submit` for a request in a file.
import { ClientError } from '../../../client/index.ts'
import { readinessNote } from '../../../state/membership/collect.ts'
import { incomingOf } from '../../../state/membership/difference.ts'
import { type RequestFile, type SignatureFile, signatureToJson } from '../../../state/membership/files.ts'
import { Failure } from '../../errors.ts'
import { retryWhileLagging } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'
import { deliver } from './deliver.ts'
import { askOwnNode, type OwnNode, readRequest, requirePossible } from './own-node.ts'
import { reviewChange } from './review.ts'
import {
  confirmReadiness,
  ownKeyIn,
  readSignatures,
  requireConfirmedBlocks,
  requireOwnKey,
} from './signatures.ts'
import { untilStarted } from './starting-node.ts'

const firstBlockMaxMs = 60_000

export async function printReady(
  path: string,
  { home, node }: { readonly home: string; readonly node: string },
  terminal: Terminal,
): Promise<void> {
  const file = readRequest(path)
  const { own, confirmation } = await retryWhileLagging(node, terminal, async () => {
    const own = await askNodeWithBlock(node, terminal)
    requirePossible(path, file, own)
    return { own, confirmation: confirmReadiness(file, own, requireOwnKey(file, own, home)) }
  })
  await reviewChange(file, own, terminal)
  terminal.print(signatureToJson(confirmation))
  terminal.note(readinessNote(own.set, own.status.blocksPerDay))
}

export async function submitRequest({
  file: path,
  others,
  options: { home, node: given, without = [] },
  terminal,
}: {
  readonly file: string
  readonly others: readonly string[]
  readonly options: { readonly home?: string; readonly node: string; readonly without?: readonly string[] }
  readonly terminal: Terminal
}): Promise<void> {
  const file = readRequest(path)
  const found = readSignatures(others, terminal)
  const node = await untilStarted(given, home, terminal)
  const { own, confirmation } = await retryWhileLagging(node, terminal, async () => {
    const own = await askNodeWithBlock(node, terminal)
    requirePossible(path, file, own)
    requireConfirmedBlocks(file, found, own)
    return { own, confirmation: home === undefined ? undefined : ownConfirmation(file, own, home) }
  })
  const all = confirmation === undefined ? found : [...found, { source: home ?? '', file: confirmation }]
  await deliver({ without, home, source: path, file, found: all, own, terminal })
}

/** A readiness confirmation refers to a block, so this creates the first block if the chain has none. */
async function askNodeWithBlock(node: string, terminal: Terminal): Promise<OwnNode> {
  const own = await askOwnNode(node)
  if (own.status.finalHeight > 0) return own
  terminal.note('The chain has no blocks yet; sending a message to create one.')
  const data = new TextEncoder().encode('the first block')
  await own.client
    .send([{ data }], { isFinalAwaited: true, waitTimeoutMs: firstBlockMaxMs })
    .catch((error: unknown) => {
      if (!(error instanceof ClientError && error.status === 403)) throw error
      throw new Failure(
        `${node}: this token may not create the first block; send any message, then try again`,
      )
    })
  return await askOwnNode(node)
}

/** This home's readiness confirmation, if its key belongs to an incoming validator. */
function ownConfirmation(file: RequestFile, own: OwnNode, home: string): SignatureFile | undefined {
  const key = ownKeyIn(file, own, home)
  const isIncoming = incomingOf(own.set, file.request).some(({ index }) => index === key?.index)
  return key !== undefined && isIncoming ? confirmReadiness(file, own, key) : undefined
}
