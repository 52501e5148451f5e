// Follows the change requests on the chain, for the operator. It only reads: a node never signs one.
import type {
  AwaitingRequestView,
  ChangeRequestsView,
  NamespacePort,
  OpenRequestView,
  WarningView,
} from '../api/index.ts'
import {
  idOf,
  messagesOf,
  type PublishedRequest,
  RequestBoard,
  requestsNamespace,
} from '../../state/membership/board.ts'
import { approversOf, encodeSetChange, signerOf } from '../../state/membership/collect.ts'
import { powerChangeOf } from '../../state/membership/difference.ts'
import type { RequestFile, SignatureFile } from '../../state/membership/files.ts'
import { namesOf } from '../../state/membership/names.ts'
import {
  awaitsKeysOf,
  type ChainContext,
  nextBlockTime,
  progressOf,
  type RequestProgress,
} from '../../state/membership/progress.ts'
import type { PeerAccess } from '../network/peers/access.ts'
import type { Log } from '../replica/ports.ts'
import { validatorsNamespace } from '../../core/sequencing/index.ts'
import { lastPosition, type MessagePosition } from '../../state/storage/index.ts'
import type {
  Genesis,
  Height,
  PeerId,
  PublicKey,
  SequencedMessage,
  TimeMs,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'
import type { Pace } from '../../util/steps.ts'
import type { IncomingValidators } from './accounts/incoming-validators.ts'
import { openRequestsOf, type SavedRequests } from './accounts/open-requests.ts'
import { shortList } from './health/permissions-view.ts'

export interface ChangeRequestSources {
  readonly genesis: Pick<Genesis, 'hash' | 'faultModel'>
  readonly votingKey: PublicKey
  /** The peer id of the home's new keys, during a rotation. */
  readonly waitingPeerId: () => PeerId | undefined
  readonly readLog: NamespacePort['readLog']
  readonly firstHeight: () => Height
  readonly tip: () => { readonly height: Height; readonly time: TimeMs }
  readonly newestSet: () => ValidatorSet
  /** The first height of that set. */
  readonly newestFrom: () => Height
  readonly nowMs: () => TimeMs
  /** A monotonic clock and a timer, by which the reading is paced. */
  readonly elapsedMs: () => number
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
  readonly denials: Pick<PeerAccess['denials'], 'keys' | 'deniedIn'>
  readonly incoming: Pick<IncomingValidators, 'requests'>
  /** What the last run passed to `save`. */
  readonly saved: SavedRequests
  readonly save: (requests: SavedRequests) => Promise<void>
  /** Called for each open request that this node's voting key has signed, wherever that key is. */
  readonly onSigned: (file: RequestFile, signature: SignatureFile) => void
  readonly log: Pick<Log, 'warn'>
}

/** A published request, with its state at the moment. */
interface CurrentRequest extends Omit<PublishedRequest, 'state'> {
  readonly state: PublishedRequest['state'] | 'expired'
  readonly progress: RequestProgress
}

/** After each slice of work, the reader rests three times as long as the slice really took, so junk gets at most a quarter of
 *  the main thread. Junk delays the requests behind it, but none is skipped. */
const [sliceMs, restFactor] = [5, 3]
/** A slice can also be long because the disk or the whole process stalled, which must not stop the reader for minutes. */
const restMaxMs = 3_000
const pageSize = 1_000
const indexRetryMs = 500
const failureRetryMs = 10_000

function base64Of({ change }: RequestProgress): string {
  return Buffer.from(encodeSetChange(change)).toString('base64')
}

export class ChangeRequests {
  readonly #sources: ChangeRequestSources
  readonly #board: RequestBoard
  readonly #stopping = new AbortController()
  /** The next message to read; undefined until the last change has been found. */
  #next: MessagePosition | undefined
  #reading: Promise<void> | undefined
  /** The saved signatures that have not been put back on the board yet. */
  #unrestored: readonly string[]
  #savedVersion = 0
  #sliceFrom = 0
  readonly #pace: Pace = {
    pageShare: 1 / 4,
    isDue: () => this.#sources.elapsedMs() - this.#sliceFrom > sliceMs,
    pause: () => this.#rest(0),
  }

  constructor(sources: ChangeRequestSources) {
    this.#sources = sources
    this.#board = new RequestBoard(sources.genesis, sources.newestSet())
    this.#unrestored = sources.saved.requests
  }

  /** Starts reading, and returns the function that stops it. */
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
    const isNext = this.#next?.height === height
    if (isNext && !messages.some(({ message }) => message.namespace === requestsNamespace))
      this.#next = { height: height + 1, index: 0 }
    else this.#wake()
  }

  /** Whether every final block has been searched for requests. */
  get isCurrent(): boolean {
    return (this.#next?.height ?? 0) > this.#sources.tip().height
  }

  /** Whether no published request can be missing. A node cannot tell whether it has read the blocks that it has pruned. */
  get hasAllRequests(): boolean {
    return this.isCurrent && this.#sources.firstHeight() <= this.#sources.newestFrom()
  }

  view(): ChangeRequestsView {
    const requests = this.#requests().map(({ file, state, summary, progress }) => ({
      id: idOf(file),
      needsWholeId: true as const,
      state,
      summary,
      until: file.request.until,
      signers: approversOf(progress),
      data: base64Of(progress),
    }))
    return { height: (this.#next?.height ?? 1) - 1, requests }
  }

  /** The open requests that need something from this node's operator. The status shows only the first few, so those come first
   *  whose signers have the fewest requests open: one validator's many requests cannot hide another's. */
  awaiting(): AwaitingRequestView[] {
    const open = this.#requests().filter((request) => request.state === 'open' && !this.#isUnwanted(request))
    const bySigner = Map.groupBy(
      open.flatMap(({ progress }) => approversOf(progress)),
      (signer) => signer,
    )
    const rankOf = ({ progress }: CurrentRequest) =>
      Math.min(...approversOf(progress).map((signer) => bySigner.get(signer)?.length ?? 0))
    return open
      .sort((a, b) => rankOf(a) - rankOf(b))
      .flatMap(({ file, summary, progress }) => {
        const action = this.#actionFor(file, progress)
        const signedBy = this.#namesOf(approversOf(progress))
        return action === undefined ? [] : { id: idOf(file), summary, signedBy, action }
      })
  }

  open(): OpenRequestView[] {
    const { incoming, denials } = this.#sources
    this.#board.moveTo(this.#sources.newestSet())
    return openRequestsOf(this.#board.open, incoming.requests, this.#now(), denials)
  }

  warnings(): WarningView[] {
    this.#board.moveTo(this.#sources.newestSet())
    const signers = this.#board.junkSigners
    const reason = `these validators have signed change requests that are invalid, or too many: ${this.#namesOf(signers)}`
    return signers.length === 0 ? [] : [{ code: 'request-junk', reason }]
  }

  #namesOf(indexes: readonly ValidatorIndex[]): string {
    return shortList(indexes.map((index) => namesOf(this.#sources.newestSet(), [index])))
  }

  /** The status never asks for a signature that would give a denied key power, or that only denied validators want. */
  #isUnwanted({ file, progress }: CurrentRequest): boolean {
    const { denials, newestSet } = this.#sources
    const signers = approversOf(progress).flatMap((index) => file.request.validators[index] ?? [])
    return (
      signers.every(({ peerId }) => denials.keys.has(peerId)) ||
      denials.deniedIn(powerChangeOf(newestSet(), file.request)).length > 0
    )
  }

  #actionFor(file: RequestFile, progress: RequestProgress): AwaitingRequestView['action'] | undefined {
    const own = this.#indexIn(file)
    if (progress.unsigned.includes(own)) return 'sign'
    if (progress.unready.includes(own) || (progress.isComplete && file.request.validators[own]?.power))
      return 'submit'
    return awaitsKeysOf(this.#sources.waitingPeerId, file, progress) ? 'switch-keys' : undefined
  }

  /** Returns all requests, those with the most voting power first. */
  #requests(): CurrentRequest[] {
    const now = this.#now()
    this.#board.moveTo(now.set)
    return this.#board.requests
      .map(({ state, ...request }) => ({
        ...request,
        state: state === 'open' && now.time > request.file.request.until ? ('expired' as const) : state,
        progress: progressOf(request.file, request.signatures, now),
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

  /** Returns this node's index in a request, or -1 if the request does not list its key. */
  #indexIn({ request }: RequestFile): number {
    return request.validators.findIndex(({ votingKey }) => votingKey === this.#sources.votingKey)
  }

  #wake(): void {
    if (!this.#stopping.signal.aborted) this.#reading ??= this.#read()
  }

  async #read(): Promise<void> {
    const { signal } = this.#stopping
    // The first pause lets the namespace index get the block.
    this.#sliceFrom = this.#sources.elapsedMs()
    let waitMs = 0
    do {
      try {
        await this.#rest(waitMs)
        for (const data of this.#unrestored.flatMap(messagesOf)) await this.#add(data)
        this.#unrestored = []
        waitMs = (await this.#readPage()) ? 0 : indexRetryMs
        await this.#save()
        // Without a rest after the last page, a little junk in every block would escape the pacing.
        await this.#rest(0)
      } catch (error) {
        if (!signal.aborted) this.#sources.log.warn({ error }, 'cannot read the change requests; retrying')
        waitMs = failureRetryMs
      }
    } while (!signal.aborted && !this.isCurrent)
    this.#reading = undefined
  }

  /** Reads the next page of messages. Returns false while the namespace index is incomplete. */
  async #readPage(): Promise<boolean> {
    const { readLog, firstHeight } = this.#sources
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
    for (const { message } of page.messages) await this.#add(message.data)
    this.#next = page.next
    return true
  }

  async #add(data: Uint8Array): Promise<void> {
    if (this.#pace.isDue()) await this.#pace.pause()
    this.#board.moveTo(this.#sources.newestSet())
    const added = this.#board.add(data)
    if (added !== undefined && this.#indexIn(added.file) === signerOf(added.signature))
      this.#sources.onSigned(added.file, added.signature)
  }

  async #save(): Promise<void> {
    const { version } = this.#board
    if (version === this.#savedVersion) return
    const now = this.#now()
    this.#board.moveTo(now.set)
    const requests = this.#board.open.map(({ file, signatures }) =>
      base64Of(progressOf(file, signatures, now)),
    )
    await this.#sources.save({ requests })
    this.#savedVersion = version
  }

  /** Ends a slice of work, and rests in proportion to it, but for at least `minMs`. */
  async #rest(minMs: number): Promise<void> {
    const { elapsedMs, sleep } = this.#sources
    const restMs = Math.min(restFactor * (elapsedMs() - this.#sliceFrom), restMaxMs)
    await sleep(Math.max(minMs, restMs), this.#stopping.signal)
    this.#sliceFrom = elapsedMs()
  }
}
