// `blob.Submit`: submits a call's blobs as an atomic group of messages, so that they land in one block, and returns
// its height. Each message gets a unique timestamp, so identical blobs are not deduplicated (retries.ts).
import { setTimeout as pause } from 'node:timers/promises'
import { aborted } from 'node:util'
import type { Admission } from '../../state/accounts/index.ts'
import { afterOtherWork } from '../api/budget/long-work.ts'
import { WriteBudget, windowBytes } from '../api/budget/write-budget.ts'
import { costOfMessages, WriteQueue } from '../api/budget/write-queue.ts'
import type { Submitter } from '../api/ports.ts'
import { FinalityWaiters } from '../api/waiting.ts'
import { messageIdOf } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Height, Message } from '../../core/types/index.ts'
import { areAdjacent } from '../../util/adjacent.ts'
import { BlobAdmissions, type Operation, type Patience } from './admitting.ts'
import { type Cut, cutAll, fitGroup, isSplit, stepsOf } from './call-layout.ts'
import { commitmentSteps } from './commitment.ts'
import { lastMessageOf, lastNamespaceOf, type PiecePosition } from './cut-blobs.ts'
import { finalFailure, isFinal, noBlobs, overSizeLimit, RpcError, timedOut, wrongParams } from './errors.ts'
import { pieceNamespaceOf, pieceWindowBlocks } from './large-blobs.ts'
import { messageNamespaceOf, namespaceOf } from './namespace.ts'
import { bytesOf, fieldsOf, listOf } from './params.ts'
import type { BlobPorts, CallStore } from './ports.ts'
import { type Attempt, attemptOf, nonceRange, Retries } from './retries.ts'
import type { Turn, Turns } from './turns.ts'

/** Below the clients' default timeout of one minute. */
const submitTimeoutMs = 50_000
/** A large blob that was admitted later than this might not have the time for all its steps. */
const largeAdmissionMs = 40_000
/** Maximum number of messages awaited by all calls combined. */
const maxWaitedMessages = 100_000
/** Hashing takes twice as long as parsing. */
const hashCostPerByte = 2
/** A step of a commitment hashes up to 16 KiB. */
const stepsPerWindow = windowBytes / (hashCostPerByte * 16 * 1024)

/** A blob with the commitment that its client sent, if any. */
interface Claimed {
  readonly namespace: string
  readonly data: Uint8Array
  readonly claim?: { readonly namespace: Uint8Array; readonly commitment: Uint8Array }
}

interface Group {
  readonly messages: readonly Message[]
  /** The lowest height of a piece; infinite if there is none. */
  readonly oldestPiece: Height
}

type Client = Submitter & { readonly signal: AbortSignal; readonly turns?: Turns }

interface Persisting {
  /** Undefined for a call of the proxy, which recognizes its retries itself. */
  readonly persist: (() => Promise<void>) | undefined
}

interface Wait extends Submitter {
  readonly nonce: number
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
  readonly #retries: Retries

  constructor(ports: BlobPorts, budget: WriteBudget = new WriteBudget(), calls?: CallStore) {
    this.#retries = new Retries(calls)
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
  async submit(blobs: unknown, client: Client, options?: unknown): Promise<number> {
    const items = listOf(blobs ?? [], 'blobs', Number.POSITIVE_INFINITY)
    if (items.length === 0) throw new RpcError(noBlobs)
    const { maxBatchMessages } = this.#ports.limits()
    if (items.length > maxBatchMessages)
      throw this.#credible(
        finalFailure(`${overSizeLimit}: a call may have at most ${maxBatchMessages} blobs`),
      )
    const wholes = items.map((item, at) => this.#blobOf(item, `blob ${at}`))
    const submit = (attempt: Attempt, persist?: () => Promise<void>) =>
      this.#attempt(wholes, { ...client, ...attempt, persist }, options).catch((error: unknown) => {
        throw this.#credible(error)
      })
    const given = attemptOf(options)
    if (given !== undefined) return submit(given)
    const nextHeight = this.#ports.tipHeight() + 1
    return this.#retries.run({ address: client.address, blobs: items, nextHeight }, submit)
  }

  /** A node that is not ready may lack the block that has raised the limits, so its refusal for size is not final. */
  #credible(error: unknown): unknown {
    const isOverSize = error instanceof RpcError && error.message.startsWith(overSizeLimit)
    return isOverSize && isFinal(error) && !this.#ports.readiness().isReady
      ? new RpcError(error.message)
      : error
  }

  async #attempt(
    wholes: readonly Claimed[],
    { address, caller, signal, turns, nonce, since, persist }: Client & Attempt & Persisting,
    options: unknown,
  ): Promise<number> {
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
      const wait = { address, caller, admission, nonce, since, end, onInDoubt }
      const group = await this.#sendPieces(cuts, wait)
      // A stalled disk must not keep the call beyond its timeout.
      if (persist !== undefined && !end.aborted) await Promise.race([persist(), aborted(end, group)])
      // This wait is bounded: earlier calls time out before this one does.
      await turn?.isDue
      return await this.#sendGroup(group, { ...wait, turn })
    } catch (error) {
      // After any other refusal, the proxy would submit the blobs to another node, and the chain would get both copies.
      throw isInDoubt && error instanceof RpcError && !isFinal(error) ? new RpcError(timedOut) : error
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

  async #sendGroup({ messages, oldestPiece }: Group, wait: Wait): Promise<number> {
    if (wait.end.aborted) throw new RpcError(timedOut)
    const isTooLate = (height: Height) => oldestPiece < height - pieceWindowBlocks
    const tooLate = `${timedOut} (the pieces of a large blob are too old, so it is not in the chain)`
    if (isTooLate(this.#ports.tipHeight() + 1)) {
      // An earlier attempt's group may have been in time.
      const states = await this.#ports.messageStates(messages.map((each) => messageIdOf(each, sha256)))
      if (states.every(({ state }) => state === 'unknown')) throw finalFailure(tooLate)
    }
    const places = await this.#send(messages, { ...wait, isGroup: true })
    const heights = [...new Set(places.map(({ height }) => height))].sort((a, b) => a - b)
    const height = heights.at(-1) as Height
    if (isTooLate(height)) throw finalFailure(tooLate)
    if (areAdjacent(places)) return height
    // Submitting them again would put each into the chain twice.
    throw finalFailure(
      `the blobs are final at height ${heights.join(' and ')}, but not contiguously, because someone also sent one of them alone`,
    )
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

  /** Submits the pieces and waits for their finality. Returns the group: each blob, or its last message and a marker. */
  async #sendPieces(cuts: readonly Cut[], wait: Wait): Promise<Group> {
    const timestampAt = (at: number) => (wait.nonce + at) % nonceRange
    const places: PiecePosition[] = []
    for (const step of stepsOf(cuts, this.#ports.limits())) {
      const messages = step
        .flatMap(({ blob, pieces }) =>
          pieces.map((data) => ({ namespace: pieceNamespaceOf(blob.namespace), data })),
        )
        .map((piece, at) => ({ ...piece, timestamp: timestampAt(places.length + at) }))
      places.push(...(await this.#send(messages, wait)))
    }
    const oldestPiece = Math.min(...places.map(({ height }) => height))
    const messages = cuts.flatMap(({ blob: { namespace, data }, pieces, rest }, at): Message[] => {
      const timestamp = timestampAt(at)
      if (pieces.length === 0) return [{ namespace, data, timestamp }]
      const last = lastMessageOf(places.splice(0, pieces.length), rest)
      return [
        { namespace: lastNamespaceOf(namespace), data: last, timestamp },
        { namespace, data: new Uint8Array(), timestamp },
      ]
    })
    return { messages, oldestPiece }
  }

  /** Submits the messages and returns their positions once all are final. */
  async #send(
    messages: readonly Message[],
    {
      address,
      caller,
      admission,
      since,
      end,
      turn,
      onInDoubt,
      isGroup = false,
    }: Wait & { readonly isGroup?: boolean },
  ): Promise<PiecePosition[]> {
    if (!this.#waiters.hasRoomFor(messages.length)) throw new RpcError(timedOut)
    for (;;) {
      const submission = await this.#queue.submit(costOfMessages(messages), address, () =>
        this.#ports.submitMessages(messages, { address, caller, admission, since, isGroup }),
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
      if (submission.code === 'too-large') throw finalFailure(overSizeLimit)
      if (submission.code === 'not-a-group' || submission.code === 'pruned')
        throw finalFailure(`some of the blobs may be final already: ${submission.reason}`)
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
}

function splitNamespacesOf(namespace: string): string[] {
  return [namespace, pieceNamespaceOf(namespace), lastNamespaceOf(namespace)]
}

function operationOf(cuts: readonly Cut[]): Operation {
  const namespaces = cuts.flatMap(({ blob: { namespace }, pieces }) =>
    pieces.length === 0 ? namespace : splitNamespacesOf(namespace),
  )
  const countOf = ({ pieces }: Cut) => (pieces.length === 0 ? 1 : pieces.length + 2)
  return {
    namespaces: new Set(namespaces),
    messages: cuts.reduce((sum, cut) => sum + countOf(cut), 0),
    bytes: cuts.reduce(
      (sum, cut) => sum + cut.blob.data.length + countOf(cut) * cut.blob.namespace.length,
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
