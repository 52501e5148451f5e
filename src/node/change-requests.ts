// Follows the change requests on the chain, for the operator. It only reads: a node never signs one.
import { setTimeout as sleep } from 'node:timers/promises'
import type { AwaitingRequestView, ChangeRequestsView, NamespacePort } from '../api/index.ts'
import { encodeSetChange } from '../codec/index.ts'
import { idOf, type PublishedRequest, RequestBoard, requestsNamespace } from '../membership/board.ts'
import { signerOf } from '../membership/collect.ts'
import type { RequestFile, SignatureFile } from '../membership/files.ts'
import {
  awaitsKeysOf,
  type ChainContext,
  nextBlockTime,
  progressOf,
  type RequestProgress,
  summaryOf,
} from '../membership/progress.ts'
import type { Log } from '../replica/ports.ts'
import { validatorsNamespace } from '../sequencing/index.ts'
import { lastPosition, type MessagePosition } from '../storage/index.ts'
import type {
  Genesis,
  Height,
  PeerId,
  PublicKey,
  SequencedMessage,
  TimeMs,
  ValidatorSet,
} from '../types/index.ts'
import type { Pace } from '../util/steps.ts'

export interface ChangeRequestSources {
  readonly genesis: Pick<Genesis, 'hash' | 'faultModel'>
  readonly votingKey: PublicKey
  /** That of the home's new keys, during a rotation. */
  readonly waitingPeerId: () => PeerId | undefined
  readonly readLog: NamespacePort['readLog']
  readonly firstHeight: () => Height
  readonly tip: () => { readonly height: Height; readonly time: TimeMs }
  readonly newestSet: () => ValidatorSet
  readonly nowMs: () => TimeMs
  /** Called for each open request that this node's voting key has signed, wherever that key is. */
  readonly onSigned: (file: RequestFile, signature: SignatureFile) => void
  readonly log: Pick<Log, 'warn'>
}

/** Junk gets at most a quarter of the main thread. It delays the requests behind it, but none is skipped. */
const [sliceMs, restMs] = [5, 15]
const pageSize = 1_000
const indexRetryMs = 500
const failureRetryMs = 10_000

export class ChangeRequests {
  readonly #sources: ChangeRequestSources
  readonly #board: RequestBoard
  readonly #stopping = new AbortController()
  /** The next message to read; undefined until the last change has been found. */
  #next: MessagePosition | undefined
  #reading: Promise<void> | undefined
  #sliceFrom = 0
  readonly #pace: Pace = {
    pageShare: 1 / 4,
    isDue: () => performance.now() - this.#sliceFrom > sliceMs,
    pause: () => this.#rest(restMs),
  }

  constructor(sources: ChangeRequestSources) {
    this.#sources = sources
    this.#board = new RequestBoard(sources.genesis.hash, sources.newestSet())
  }

  /** Returns the function that stops it. */
  start(): () => Promise<void> {
    this.#wake()
    return async () => {
      this.#stopping.abort()
      await this.#reading
    }
  }

  onFinal({
    height,
    messages,
  }: {
    readonly height: Height
    readonly messages: readonly SequencedMessage[]
  }): void {
    const isNext = this.#reading === undefined && this.#next?.height === height
    if (isNext && !messages.some(({ message }) => message.namespace === requestsNamespace))
      this.#next = { height: height + 1, index: 0 }
    else this.#wake()
  }

  view(): ChangeRequestsView {
    const now = this.#now()
    const requests = this.#requests(now).map(({ file, state, progress }) => ({
      id: idOf(file),
      state,
      summary: state === 'open' || state === 'expired' ? summaryOf(file.request, now) : '',
      until: file.request.until,
      signers: progress.change.approvals.map(({ validator }) => validator),
      data: Buffer.from(encodeSetChange(progress.change)).toString('base64'),
    }))
    return { height: (this.#next?.height ?? 1) - 1, requests }
  }

  /** The open requests that need something from this node's operator. */
  awaiting(): AwaitingRequestView[] {
    const now = this.#now()
    return this.#requests(now).flatMap(({ file, state, progress }) => {
      const action = state === 'open' ? this.#actionFor(file, progress) : undefined
      return action === undefined ? [] : { id: idOf(file), summary: summaryOf(file.request, now), action }
    })
  }

  #actionFor(file: RequestFile, progress: RequestProgress): AwaitingRequestView['action'] | undefined {
    const own = this.#indexIn(file)
    if (progress.unsigned.includes(own)) return 'sign'
    if (progress.unready.includes(own) || (progress.isComplete && file.request.validators[own]?.power))
      return 'submit'
    return awaitsKeysOf(this.#sources.waitingPeerId, file, progress) ? 'switch-keys' : undefined
  }

  /** Those with the most support come first. */
  #requests(now: ChainContext): {
    readonly file: RequestFile
    readonly state: PublishedRequest['state'] | 'expired'
    readonly progress: RequestProgress
  }[] {
    this.#board.moveTo(now.set)
    return this.#board.requests
      .map(({ file, state, signatures }) => ({
        file,
        state: state === 'open' && now.time > file.request.until ? ('expired' as const) : state,
        progress: progressOf(file, signatures, now),
      }))
      .sort((a, b) => b.progress.power - a.progress.power)
  }

  #now(): ChainContext {
    const { genesis, tip, newestSet, nowMs } = this.#sources
    const { height, time } = tip()
    return {
      set: newestSet(),
      faultModel: genesis.faultModel,
      finalHeight: height,
      time: nextBlockTime(time, nowMs()),
    }
  }

  /** -1 if the request does not list this node's key. */
  #indexIn({ request }: RequestFile): number {
    return request.validators.findIndex(({ votingKey }) => votingKey === this.#sources.votingKey)
  }

  #wake(): void {
    if (!this.#stopping.signal.aborted) this.#reading ??= this.#read()
  }

  async #read(): Promise<void> {
    const { signal } = this.#stopping
    // The namespace index must get the block first.
    let waitMs = 0
    do {
      try {
        await this.#rest(waitMs)
        waitMs = (await this.#readPage()) ? restMs : indexRetryMs
      } catch (error) {
        if (!signal.aborted) this.#sources.log.warn({ error }, 'cannot read the change requests; retrying')
        waitMs = failureRetryMs
      }
    } while (!signal.aborted && (this.#next?.height ?? 0) <= this.#sources.tip().height)
    this.#reading = undefined
  }

  /** Returns false while the namespace index is incomplete. */
  async #readPage(): Promise<boolean> {
    const { readLog, firstHeight, newestSet, onSigned } = this.#sources
    const first = { height: firstHeight(), index: 0 }
    const all = { low: first, high: lastPosition }
    if (this.#next === undefined) {
      // Whatever precedes the last change is superseded.
      const last = await readLog({ ...all, namespace: validatorsNamespace, isReverse: true, limit: 1 })
      if (last === undefined) return false
      this.#next = { height: last.messages[0]?.height ?? first.height, index: 0 }
    }
    const low = this.#next.height < first.height ? first : this.#next
    const query = { ...all, low, namespace: requestsNamespace, isReverse: false, limit: pageSize }
    const page = await readLog(query, this.#pace)
    if (page?.next === undefined) return false
    for (const { message } of page.messages) {
      if (this.#pace.isDue()) await this.#pace.pause()
      this.#board.moveTo(newestSet())
      const added = this.#board.add(message.data)
      if (added !== undefined && this.#indexIn(added.file) === signerOf(added.signature))
        onSigned(added.file, added.signature)
    }
    this.#next = page.next
    return true
  }

  async #rest(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.#stopping.signal })
    this.#sliceFrom = performance.now()
  }
}
