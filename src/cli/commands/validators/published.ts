// Reads and writes the change requests on the chain, through the operator's node.
import { ClientError } from '../../../client/index.ts'
import { hasNodeKeyAlone } from '../../../home/keys.ts'
import { isThere } from '../../../home/text.ts'
import {
  decodePublished,
  encodeSignature,
  idDigits,
  idOf,
  type PublishedRequest,
  requestsNamespace,
} from '../../../membership/board.ts'
import type { RequestFile, SignatureFile } from '../../../membership/files.ts'
import type { RequestProgress } from '../../../membership/progress.ts'
import type { ValidatorIndex } from '../../../types/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { formatText } from '../../format.ts'
import { MaybeLagging, NotYet, retryWhileLagging } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'
import { askOwnNode, type OwnNode, requirePossible } from './own-node.ts'

interface Board {
  readonly own: OwnNode
  readonly requests: readonly PublishedRequest[]
}

export interface Found extends PublishedRequest {
  readonly own: OwnNode
  readonly id: string
}

const timeoutMs = 10_000
const finalMaxMs = 60_000

/** The id that an argument is, or undefined for a file. An id never names a file, which could hold any text.
 *  @throws UsageError for what is neither, but resembles an id. */
export function idIn(argument: string): string | undefined {
  const digits = argument
    .toLowerCase()
    .replace(/^[\s"'`]*(0x)?|[\s"'`.,]*$/g, '')
    .replace(/\s/g, '')
  if (!/^[0-9a-f]{4,}…?$/.test(digits)) return undefined
  if (digits.length === idDigits && !digits.endsWith('…')) return digits
  if (isThere(argument)) return undefined
  throw new UsageError(
    `${formatText(argument)}: neither a file nor a whole request id, which has ${idDigits} hex digits; see "diseq validators requests"`,
  )
}

/** Every request up to the node's latest block, and the validator set that they were read under.
 *  @throws NotYet while the node is still searching for them, or if the set has changed meanwhile. */
export async function readBoard(node: string): Promise<Board> {
  const own = await askOwnNode(node)
  const reply = await fetch(`${node.replace(/\/$/, '')}/v1/validators/requests`, {
    signal: AbortSignal.timeout(timeoutMs),
  }).catch(() => {
    throw new NotYet(`${node}: no response to the query for change requests`)
  })
  const body = (await reply.json().catch(() => ({}))) as { height?: unknown; requests?: unknown }
  if (reply.status === 404)
    throw new Failure(
      `${node}: this node's release does not read change requests from the chain; upgrade it, or use files`,
    )
  if (reply.status === 401 || reply.status === 403)
    throw new Failure(
      `${node}: reading change requests takes the home's token (--home), or an account with "read: all"`,
    )
  if (!reply.ok || typeof body.height !== 'number' || !Array.isArray(body.requests))
    throw new NotYet(`${node}: answered ${reply.status} to the query for change requests`)
  if (body.height < own.status.finalHeight)
    throw new NotYet(
      `${node}: has searched only ${body.height} of ${own.status.finalHeight} blocks for change requests; junk in the namespace ${requestsNamespace} slows that down, but files work meanwhile`,
    )
  // A change closes every request and drops its signatures.
  if ((await askOwnNode(node)).set.number !== own.set.number)
    throw new NotYet(`${node}: the validator set has just changed`)
  return { own, requests: body.requests.flatMap((each) => decodePublished(own.genesis.hash, each) ?? []) }
}

/** The request whose own hash starts with the id, whatever the node calls it.
 *  @throws Failure if there is none or it cannot apply; AlreadyApplied. */
export function findRequest(
  id: string,
  { node, waitMaxMs }: { readonly node: string; readonly waitMaxMs?: number },
  terminal: Terminal,
): Promise<Found> {
  const attempt = async () => {
    const { own, requests } = await readBoard(node)
    const [found, rival] = requests.filter(({ file }) => idOf(file) === id)
    if (found === undefined)
      throw new MaybeLagging(
        `${id}: no open request has this id; it is mistyped, or the validator set has changed since${prunedNote(own)}. See "diseq validators requests"`,
      )
    if (rival !== undefined)
      throw new Failure(`${id}: two requests have this id, which takes a deliberate effort; sign neither`)
    requirePossible(id, found.file, own)
    return { ...found, own, id }
  }
  return retryWhileLagging(node, terminal, attempt, waitMaxMs)
}

/** Empty if the node has every block that may hold a signature. */
export function prunedNote({ status: { firstHeight = 1 }, setFrom }: OwnNode): string {
  return firstHeight <= setFrom
    ? ''
    : `; or it was signed before block ${firstHeight}, which is the first that this node keeps, and must be signed again`
}

/** Resolves once the signatures are final. Each call makes new messages, which also reach nodes that have pruned the last. */
export async function publishSignatures(
  file: RequestFile,
  signatures: readonly SignatureFile[],
  { client, address }: OwnNode,
): Promise<void> {
  const timestamp = Math.floor(Date.now() / 1000)
  const messages = signatures.map((each) => ({
    namespace: requestsNamespace,
    data: encodeSignature(file, each),
    timestamp,
  }))
  const states = await client
    .send(messages, { isFinalAwaited: true, waitTimeoutMs: finalMaxMs })
    .catch((error: unknown) => {
      if (!(error instanceof ClientError) || (error.status !== 401 && error.status !== 403)) throw error
      throw new Failure(
        `${address}: publishing takes the home's token, or an account that may write to the namespace ${requestsNamespace}`,
      )
    })
  if (states.some(({ state }) => state !== 'final'))
    throw new Failure(
      `${address}: the signature is not final; check "diseq status", and run this command again`,
    )
}

/** @throws UsageError at a node's home whose voting key is with its signer. */
export function requireVotingKey(home: string): void {
  if (hasNodeKeyAlone(home))
    throw new UsageError(
      `${home}: this home has no voting key; run the command on its remote signer's home, with --node (docs/run/validators.md#remote-signers-and-offline-keys)`,
    )
}

export function namesOf({ request }: RequestFile, indexes: readonly ValidatorIndex[]): string {
  return indexes
    .map((index) => formatText(request.validators[index]?.name || `validator ${index}`))
    .join(', ')
}

/** What must happen before a request takes effect. */
export function needsText(file: RequestFile, progress: RequestProgress): string {
  const { power, needed, unsigned, upgradeBlockers, unready } = progress
  const submit = `"diseq validators submit ${idOf(file)}"`
  const needs = []
  if (upgradeBlockers.length > 0)
    needs.push(`the signatures of ${namesOf(file, upgradeBlockers)}, because it upgrades the protocol`)
  else if (power < needed) needs.push(`${needed - power} more voting power, from ${namesOf(file, unsigned)}`)
  if (unready.length > 0) needs.push(`${submit} at the incoming ${namesOf(file, unready)}`)
  return needs.join('; and then ') || `${submit} at any node`
}
