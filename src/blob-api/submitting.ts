// `blob.Submit`: submits a call's blobs as an atomic group of messages, so that they land in one block, and returns
// its height. Each message gets a unique timestamp, so identical blobs are not deduplicated.
import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Admission } from '../accounts/index.ts'
import { afterOtherWork } from '../api/budget/long-work.ts'
import { WriteBudget, windowBytes } from '../api/budget/write-budget.ts'
import { costOfMessages, WriteQueue } from '../api/budget/write-queue.ts'
import type { Submitter } from '../api/ports.ts'
import { FinalityWaiters } from '../api/waiting.ts'
import type { Height, Message } from '../types/index.ts'
import { BlobAdmissions, type Operation, type Patience } from './admitting.ts'
import { type Cut, cutAll, fitGroup, isSplit, stepsOf } from './call-layout.ts'
import { commitmentSteps } from './commitment.ts'
import { lastMessageOf, lastNamespaceOf, type PiecePosition } from './cut-blobs.ts'
import { noBlobs, overSizeLimit, RpcError, timedOut, wrongParams } from './errors.ts'
import { pieceNamespaceOf, pieceWindowBlocks } from './large-blobs.ts'
import { messageNamespaceOf, namespaceOf } from './namespace.ts'
import { bytesOf, fieldsOf, listOf } from './params.ts'
import type { BlobPorts } from './ports.ts'
import type { Turn, Turns } from './turns.ts'

/** Below the clients' default timeout of one minute. */
const submitTimeoutMs = 50_000
/** A large blob that was admitted later than this might not have the time for all its steps. */
const largeAdmissionMs = 40_000
/** Maximum number of messages awaited by all calls combined. */
const maxWaitedMessages = 100_000
/** Whoever sees a group pending can separate it, and each attempt adds a copy of its blobs to the chain. */
const maxGroupAttempts = 3
const u32Range = 2 ** 32
/** Hashing takes twice as long as parsing. */
const hashCostPerByte = 2
/** A step of a commitment hashes up to 16 KiB. */
const stepsPerWindow = windowBytes / (hashCostPerByte * 16 * 1024)

/** A message without its timestamp, which is assigned on submission. */
interface Part {
  readonly namespace: string
  readonly data: Uint8Array
  /** Lowest height of its pieces. */
  readonly oldestPiece?: Height
}

/** A blob with the commitment that its client sent, if any. */
interface Claimed extends Part {
  readonly claim?: { readonly namespace: Uint8Array; readonly commitment: Uint8Array }
}

interface Wait extends Submitter {
  readonly end: AbortSignal
  readonly turn?: Turn | undefined
  /** Called once the chain may get the messages, whatever happens to the call. */
  readonly onInDoubt: () => void
}

export class BlobSubmissions {
  readonly #ports: BlobPorts
  readonly #waiters: FinalityWaiters
  readonly #admissions = new BlobAdmissions()
  readonly #queue: WriteQueue
  #timestamp = randomInt(u32Range)

  constructor(ports: BlobPorts, budget: WriteBudget = new WriteBudget()) {
    this.#queue = new WriteQueue(budget, 'blob')
    this.#ports = ports
    this.#waiters = new FinalityWaiters(ports, maxWaitedMessages)
  }

  start(): void {
    this.#waiters.start()
  }

  stop(): void {
    this.#waiters.stop()
  }

  /** Returns the height of the block that includes the blobs. Retries until the timeout while the pool is full or
   *  the quota is used up.
   *  @param blobs as sent by the client. @param options likewise. */
  async submit(
    blobs: unknown,
    { address, caller, signal, turns }: Submitter & { readonly signal: AbortSignal; readonly turns?: Turns },
    options?: unknown,
  ): Promise<number> {
    const items = listOf(blobs ?? [], 'blobs', Number.POSITIVE_INFINITY)
    if (items.length === 0) throw new RpcError(noBlobs)
    const { maxBatchMessages } = this.#ports.limits()
    if (items.length > maxBatchMessages)
      throw new RpcError(`${overSizeLimit}: a call may have at most ${maxBatchMessages} blobs`)
    const wholes = items.map((item, at) => this.#blobOf(item, `blob ${at}`))
    const end = AbortSignal.any([signal, AbortSignal.timeout(submitTimeoutMs)])
    const bySize = cutAll(wholes, this.#ports.limits())
    const hasLarge = bySize.some(isSplit)
    const turn = turns?.take(new Set(wholes.map(({ namespace }) => namespace)), hasLarge)
    let admission: Admission | undefined
    let isInDoubt = false
    const onInDoubt = () => {
      isInDoubt = true
    }
    try {
      // Small blobs alone stay plain messages, which an inbox sees. The node accepts or refuses them in one step.
      const cuts = hasLarge ? await this.#fitted(bySize, caller) : bySize
      const patience = patienceOf(options, { end, hasLarge, turn })
      admission = caller && (await this.#admissions.admit(caller, operationOf(cuts), patience))
      await this.#checkCommitments(wholes)
      const wait = { address, caller, admission, end, onInDoubt }
      const parts = await this.#sendPieces(cuts, wait)
      // This wait is bounded: earlier calls time out before this one does.
      await turn?.isDue
      return await this.#sendGroup(parts, { ...wait, turn })
    } catch (error) {
      // After any other refusal, the proxy would submit the blobs to another node, and the chain would get both copies.
      throw isInDoubt && error instanceof RpcError ? new RpcError(timedOut) : error
    } finally {
      turn?.end()
      admission?.end()
    }
  }

  /** The commitments of one call take up to 300 ms, so their turn pauses after each window's work. @throws RpcError */
  async #checkCommitments(blobs: readonly Claimed[]): Promise<void> {
    const sizeBytes = blobs.reduce((sum, { data, claim }) => sum + (claim === undefined ? 0 : data.length), 0)
    const turn = this.#queue.take(Math.min(hashCostPerByte * sizeBytes, windowBytes))
    try {
      await turn.due
      let stepCount = 0
      for (const [at, { data, claim }] of blobs.entries()) {
        if (claim === undefined) continue
        const steps = commitmentSteps(claim.namespace, data)
        let step = steps.next()
        for (; step.done !== true; step = steps.next())
          if (++stepCount % stepsPerWindow === 0) await afterOtherWork(0)
        if (Buffer.compare(step.value, claim.commitment) !== 0)
          throw wrongParams(`blob ${at}: commitment: does not match the data`)
      }
    } finally {
      turn.end()
    }
  }

  async #sendGroup(parts: readonly Part[], wait: Wait): Promise<number> {
    for (let attempt = 0; attempt < maxGroupAttempts && !wait.end.aborted; attempt += 1) {
      const heights = (await this.#send(parts, { ...wait, isGroup: true })).map((place) => place.height)
      const height = Math.max(...heights)
      const isWhole = parts.every(({ oldestPiece = height }) => oldestPiece >= height - pieceWindowBlocks)
      if (!isWhole) throw new RpcError(timedOut)
      // Heights differ only if someone meanwhile submitted one of the messages separately through another node.
      if (heights.every((each) => each === height)) return height
    }
    throw new RpcError(timedOut)
  }

  /** @throws RpcError if the group that follows the pieces would be refused for its size. */
  async #fitted(cuts: readonly Cut[], caller: Submitter['caller']): Promise<readonly Cut[]> {
    const newest = await this.#ports.validatorSet(this.#ports.tipHeight() + 2)
    return fitGroup(cuts, {
      limits: this.#ports.limits(),
      hasEras: newest?.set.eraBlocks !== 0,
      maySplit: (namespace) => splitNamespacesOf(namespace).every((each) => caller?.mayWriteTo(each) ?? true),
    })
  }

  /** Submits the pieces and waits for their finality. Returns the group: each blob, or its last message. */
  async #sendPieces(cuts: readonly Cut[], wait: Wait): Promise<Part[]> {
    const places: PiecePosition[] = []
    for (const step of stepsOf(cuts, this.#ports.limits())) {
      const parts = step.flatMap(({ blob, pieces }) =>
        pieces.map((data) => ({ namespace: pieceNamespaceOf(blob.namespace), data })),
      )
      places.push(...(await this.#send(parts, wait)))
    }
    return cuts.map(({ blob, pieces, rest }) => {
      if (pieces.length === 0) return blob
      const own = places.splice(0, pieces.length)
      const oldestPiece = Math.min(...own.map(({ height }) => height))
      return { namespace: lastNamespaceOf(blob.namespace), data: lastMessageOf(own, rest), oldestPiece }
    })
  }

  /** Submits the messages and returns their positions once all are final. */
  async #send(
    parts: readonly Part[],
    {
      address,
      caller,
      admission,
      end,
      turn,
      onInDoubt,
      isGroup = false,
    }: Wait & { readonly isGroup?: boolean },
  ): Promise<PiecePosition[]> {
    const messages = parts.map(({ namespace, data }) => this.#timed(namespace, data))
    if (!this.#waiters.hasRoomFor(messages.length)) throw new RpcError(timedOut)
    for (;;) {
      const submission = await this.#queue.submit(costOfMessages(messages), address, () =>
        this.#ports.submitMessages(messages, { address, caller, admission, isGroup }),
      )
      // A write to a stalled disk goes on. Pieces do not count, because they are no blob without their group.
      if (isGroup && (submission.kind === 'accepted' || submission.reasonCode === 'disk-stalled')) onInDoubt()
      if (submission.kind === 'accepted') {
        turn?.onAccepted()
        const { ids } = submission
        const states = await this.#waiters.settled(ids, end)
        return states.map((state, at) => {
          const id = ids[at]
          if (state.state !== 'final' || id === undefined) throw new RpcError(timedOut)
          return { id, height: state.height, index: state.index }
        })
      }
      if (submission.code === 'too-large') throw new RpcError(overSizeLimit)
      const isFull = submission.code === 'pool-full'
      if (!isFull && submission.reasonCode === undefined) throw new RpcError(submission.reason)
      const waitMs = 1_000 * (isFull ? (submission.retryAfterSeconds ?? 1) : 1)
      await pause(waitMs, undefined, { signal: end }).catch(() => {
        throw new RpcError(isFull ? timedOut : `${timedOut} (${submission.reason})`)
      })
    }
  }

  #blobOf(value: unknown, at: string): Claimed {
    const fields = fieldsOf(value, at)
    const namespace = namespaceOf(fields.namespace, `${at}: namespace`)
    const data = bytesOf(fields.data, `${at}: data`)
    if (data.length === 0) throw wrongParams(`${at}: data: must not be empty`)
    if ((fields.share_version ?? 0) !== 0)
      throw wrongParams(`${at}: share_version: only 0 is supported, because DISEQ blobs have no signer`)
    const claimed = fields.commitment ?? ''
    const blob = { namespace: messageNamespaceOf(namespace), data }
    if (claimed === '') return blob
    return { ...blob, claim: { namespace, commitment: bytesOf(claimed, `${at}: commitment`) } }
  }

  #timed(namespace: string, data: Uint8Array): Message {
    this.#timestamp = (this.#timestamp + 1) % u32Range
    return { namespace, data, timestamp: this.#timestamp }
  }
}

function splitNamespacesOf(namespace: string): string[] {
  return [pieceNamespaceOf(namespace), lastNamespaceOf(namespace)]
}

function operationOf(cuts: readonly Cut[]): Operation {
  const namespaces = cuts.flatMap(({ blob: { namespace }, pieces }) =>
    pieces.length === 0 ? namespace : splitNamespacesOf(namespace),
  )
  return {
    namespaces: new Set(namespaces),
    messages: cuts.reduce((sum, { pieces }) => sum + pieces.length + 1, 0),
    bytes: cuts.reduce(
      (sum, { blob, pieces }) => sum + blob.data.length + (pieces.length + 1) * blob.namespace.length,
      0,
    ),
  }
}

/** The blob proxy declines to wait, because another node may have quota. */
function patienceOf(
  options: unknown,
  {
    end,
    hasLarge,
    turn,
  }: { readonly end: AbortSignal; readonly hasLarge: boolean; readonly turn: Turn | undefined },
): Patience {
  if ((options as { wait_for_quota?: unknown } | null | undefined)?.wait_for_quota === false)
    return { kind: 'none' }
  const ends = hasLarge ? [end, AbortSignal.timeout(largeAdmissionMs)] : [end]
  return { kind: 'until', end: AbortSignal.any(ends), isDue: turn?.isDue }
}
