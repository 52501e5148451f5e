// The signing record: a write-ahead log of this validator's signatures, kept separately from the database. It provides
// double-sign protection despite crashes, restored backups or bugs. Every signature by the voting key is made here,
// after the rules are checked and before anything can be sent.
//
// The order of writes (protocol §3, "On disk before the wire"):
// 1. Save the data that the signature depends on (`ChainStore.saveStep`: a commitment's batches, a vote's block).
// 2. Call `signAll`.
// 3. Store the sequence number that it returns (`ChainStore.noteSigningNumber`).
// 4. Send the signature.
//
// The record has a **gap** while other nodes may hold signatures by the key that the record lacks. Signing is then
// disabled until a **recovery** has asked peers for those signatures and closed the gap.
import { randomBytes } from 'node:crypto'
import type { Height, SignedKind, SignedPayload } from '../../../core/types/index.ts'
import { errorMessage } from '../../../util/errors.ts'
import { SerialQueue } from '../../../util/serial-queue.ts'
import type { RecordFile } from './record-file.ts'
import {
  decodeRecord,
  encodeEntries,
  encodeRecord,
  type RecordContent,
  type RecordOwner,
} from './signing-lines.ts'
import {
  type Gap,
  isDecidedAt,
  type RecoveryDecision,
  type RecordedSignature,
  SignedState,
  type SigningHalt,
  SigningRefused,
  type SigningRequest,
} from './double-sign-protection.ts'

export interface SigningRecordOptions extends RecordOwner {
  readonly file: RecordFile
  /** Signs these bytes with the voting key in the domain of `kind`. */
  readonly sign: (kind: SignedKind, bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>
  /** The file is compacted when it exceeds both this size and four times the size of the retained lines. */
  readonly compactAboveBytes?: number
  /** The wall clock, which dates recoveries. Commands that start one for an operator must set it. */
  readonly nowMs?: () => number
}

const defaultCompactAboveBytes = 256 * 1024
const undecided: RecoveryDecision = { isDecided: false }

/** How to close a gap, based on peers' responses. */
export interface RecoveryEnd {
  /** The gap that was open when the peers were queried. */
  readonly name: string
  /** Signing is safe at and above this height. */
  readonly from: Height
  /** Signatures by the key that peers hold for `from` and the next height. Absent if none can exist. */
  readonly held?: readonly SignedPayload[]
  /** Statements to sign again: the key is known to have signed them, but the signatures were lost with the old
   *  record. */
  readonly again?: readonly SigningRequest[]
  /** The node relies on witnesses alone, not on the operator's decision. Release 0.8.0 and earlier never set this. */
  readonly isWitnessed?: boolean
}

/** The result of a halt that evidence has caused, as fields for the log. */
interface NewHalt {
  /** Why the halt is not on disk. The process must then keep running, because a restart would let it sign again. */
  readonly notSaved?: string
}

/** No key signs this often, so the clock stays ahead of every number. */
const numbersPerMs = 1_024
/** Enough for twenty years of signatures. */
const numbersOfARecord = 2 ** 36
/** Keeps numbers exact, however wrong the clock is. */
const clockNumberMax = 2 ** 52

/** Opening a gap advances the sequence number above any that a database has stored. Otherwise a node that was offline
 *  would return and mistake the new record for a stale copy. Only the clock can order two recoveries of the same copy.
 *  If it is behind the highest known number, the next range is used. */
function numberAfterGap(known: number, nowMs: number): number {
  const byClock = Math.min(Math.floor(nowMs) * numbersPerMs, clockNumberMax)
  return byClock > known ? byClock : (Math.floor(known / numbersOfARecord) + 1) * numbersOfARecord
}

export class SigningRecord {
  readonly #options: SigningRecordOptions
  #content: RecordContent
  #sizeBytes: number
  #compactAboveBytes: number
  #isMissing: boolean
  /** Set before the halt is on disk, so that nothing signed in the meantime is sent. */
  #halted: SigningHalt | undefined
  /** Error of a failed write, which may or may not be on disk. */
  #failure: unknown
  #isClosed = false
  /** Serializes calls, so that each is checked against all earlier ones. */
  readonly #calls = new SerialQueue()

  private constructor(options: SigningRecordOptions, content: RecordContent, file: Uint8Array | undefined) {
    this.#options = options
    this.#content = content
    this.#sizeBytes = file?.length ?? 0
    this.#compactAboveBytes = options.compactAboveBytes ?? defaultCompactAboveBytes
    this.#isMissing = file === undefined
    this.#halted = content.halted
  }

  /** Reads the record and discards a torn append. If there is no record, starts an empty one, which is written with the
   *  first signature. Call `compareWithDatabase` before signing anything. Throws `StorageError`: `record-corrupted`,
   *  `record-of-another`, `format-too-new`, `read-failed`, `write-failed`. */
  static async open(options: SigningRecordOptions): Promise<SigningRecord> {
    const file = await options.file.read()
    if (file === undefined) {
      const empty = {
        state: new SignedState(options.faultModel),
        number: 0,
        gap: undefined,
        halted: undefined,
      }
      return new SigningRecord(options, empty, undefined)
    }
    const { tornBytes, isOld, lines: _, ...content } = decodeRecord(options, file)
    const whole = file.subarray(0, file.length - tornBytes)
    // The last process may have been killed between a write and its sync, and these signatures will be sent again.
    await (tornBytes > 0 ? options.file.replace(whole) : options.file.sync?.())
    const record = new SigningRecord(options, content, whole)
    // The first signature rewrites the file in the current format.
    if (isOld) record.#compactAboveBytes = 0
    return record
  }

  /** The highest sequence number; 0 before the first signature. */
  get number(): number {
    return this.#content.number
  }

  /** Signatures since the record was created or last opened a gap. */
  get signatureCount(): number {
    const { number, countedFrom } = this.#content
    return countedFrom === undefined ? number % numbersOfARecord : number - countedFrom
  }

  /** Whether there is no record on disk yet. */
  get isMissing(): boolean {
    return this.#isMissing
  }

  /** Other nodes may hold signatures that this record lacks. Signing is disabled until `finishRecovery`. */
  get gap(): Gap | undefined {
    return this.#content.gap
  }

  /** Why signing is disabled until an operator intervenes. A halt refuses signatures at once, but is reported here only
   *  when its write has ended, so that nobody restarts the process on a verdict that the restart would lose. */
  get halted(): SigningHalt | undefined {
    return this.#failure === undefined ? this.#content.halted : this.#halted
  }

  /** The sequence number by which a database showed that the record is stale; undefined if none has. */
  get knownNumber(): number | undefined {
    return this.#content.knownNumber
  }

  /** Resolves when the calls so far have ended. */
  get settled(): Promise<unknown> {
    return this.#calls.settled
  }

  /** Nothing is signed at lower heights. */
  get first(): Height {
    return this.#content.state.first
  }

  /** Highest height of a vote or proposal; 0 if none is kept. */
  get votedHeight(): Height {
    return this.#content.state.votedHeight
  }

  /** Highest height of a vote for a block; 0 if none is kept. */
  get blockVoteHeight(): Height {
    return this.#content.state.blockVoteHeight
  }

  /** Signatures of the three highest heights, sorted by number. They are resent when their height starts. */
  entries(): RecordedSignature[] {
    return this.#content.state.entries()
  }

  /** Signs all requests or none. The signatures are durable when it resolves and must not be sent earlier. Idempotent:
   *  recorded bytes get their earlier signature. `number` is the sequence number to store in the database. Throws
   *  `SigningRefused` if a rule forbids a request. Throws `StorageError` if the record could not be written; signing
   *  then stays disabled and the node must stop. */
  signAll(requests: readonly SigningRequest[]): Promise<{ signatures: Uint8Array[]; number: number }> {
    return this.#inTurn(() => this.#signAll(requests))
  }

  /** Whether another process, or another copy of the record, made this signature with the key. Always false for this
   *  record's own signatures, and while it has a gap. */
  lacks(signed: SigningRequest): boolean {
    return this.#content.gap === undefined && this.#content.state.lacks(signed)
  }

  /** Whether equivocation evidence against this key at this height means that another process is using the key. A
   *  single record never double-signs, so the answer can be true even at heights that the record has pruned. */
  answersFor(height: Height): boolean {
    const { from, lateTo } = this.#content.state
    return this.#content.gap === undefined && height >= from && height > lateTo
  }

  /** Whether a request would get a new signature: its bytes are not recorded, and no rule forbids them. */
  isOpen(request: SigningRequest): boolean {
    if (this.#halted !== undefined || this.#content.gap !== undefined) return false
    return this.#content.state.classify(request).kind === 'new'
  }

  /** Disables signing until `startRecovery`. Durable when it resolves. */
  halt(reason: SigningHalt, knownNumber?: number): Promise<void> {
    this.#halted = reason
    return this.#inTurn(() => this.#replace({ ...this.#content, halted: reason, knownNumber }))
  }

  /** Halts because of evidence that the record lacks signatures. Resolves when the write has ended, even if it failed,
   *  or to undefined if the record was halted already. */
  async haltOnEvidence(reason: SigningHalt, knownNumber?: number): Promise<NewHalt | undefined> {
    if (this.#halted !== undefined) return undefined
    try {
      await this.halt(reason, knownNumber)
      return {}
    } catch (error) {
      return { notSaved: `a restart would end this halt: ${errorMessage(error)}` }
    }
  }

  /** Opens a gap. Call when an operator confirms that no other process still uses this key, and that this record may
   *  lack signatures.
   *  @param databaseNumber the database's signing number, if any. */
  startRecovery(databaseNumber = 0, decision = undecided): Promise<void> {
    return this.#inTurn(() => this.#openGap(databaseNumber, decision))
  }

  async #openGap(databaseNumber: number, decision: RecoveryDecision): Promise<void> {
    const { state, number, knownNumber = 0 } = this.#content
    const next = numberAfterGap(Math.max(number, knownNumber, databaseNumber), this.#options.nowMs?.() ?? 0)
    await this.#goOn({ state, number: next, countedFrom: next, gap: newGap(decision) })
  }

  /** Call with the signing number of each database that is used with this record. A higher number than the record's
   *  proves that the record is stale, and halts it. The halt outlasts that database, which may be lost or restored
   *  next, or belong to a node that is offline when a remote signer restarts.
   *
   *  If a gap is open, the operator has already confirmed that the record may lack signatures, so the record's number is
   *  raised above the database's instead.
   *  @returns as `haltOnEvidence`; undefined if the record is not stale. */
  async compareWithDatabase(databaseNumber: number): Promise<NewHalt | undefined> {
    if (databaseNumber <= this.number) return undefined
    // Calls that are queued already may postpone the operator's decision, or close the gap.
    if (this.gap !== undefined)
      await this.#inTurn(async () => this.gap && this.#openGap(databaseNumber, this.gap))
    return databaseNumber > this.number ? this.haltOnEvidence('stale', databaseNumber) : undefined
  }

  /** Call with a height that a node knows to be final. The operator's decision about a gap then counts only above that
   *  height (protocol D9), even after a restart at which the node that had the block is offline.
   *
   *  The gap may have been closed just before. `lacks` then exposes the block, except at the first two heights, where
   *  lost signatures are expected. Signing is disallowed there instead. */
  noteFinal(height: Height): Promise<void> {
    return this.#inTurn(async () => {
      const { gap, state } = this.#content
      if (gap !== undefined) {
        const postponed = { ...gap, isDecided: false, unsignedFrom: height + 1, isPostponed: true }
        if (isDecidedAt(gap, height)) await this.#replace({ ...this.#content, gap: postponed })
        return
      }
      const last = Math.min(height, state.lateTo)
      if (last < state.first || last <= state.blockVoteHeight) return
      const raised = state.clone()
      raised.signFrom(last + 1, state.lateTo)
      await this.#replace({ ...this.#content, state: raised })
    })
  }

  /** Closes the gap and resumes signing. Durable when it resolves. Returns false and changes nothing if `name` is not
   *  the open gap's name, if the record is halted, or if the request relies on an operator's decision that counts only
   *  from a later height. A later block may have postponed that decision since the request was made. */
  finishRecovery({ name, from, held, again = [], isWitnessed }: RecoveryEnd): Promise<boolean> {
    return this.#inTurn(async () => {
      const { gap, halted } = this.#content
      if (gap?.name !== name || halted !== undefined) return false
      const isPostponed = gap.isPostponed === true && !isDecidedAt(gap, from)
      if (isPostponed && held !== undefined && isWitnessed !== true) return false
      const state = this.#content.state.clone()
      let { number } = this.#content
      state.signFrom(from, held === undefined ? 0 : from + 1)
      for (const { kind, bytes, signature } of held ?? []) {
        const verdict = state.classify({ kind, bytes })
        if (verdict.kind === 'new')
          state.add({ number: ++number, subject: verdict.subject, bytes, signature })
      }
      for (const { kind, bytes } of again) {
        const verdict = state.classify({ kind, bytes })
        if (verdict.kind !== 'new') continue
        const signature = await this.#options.sign(kind, bytes)
        state.add({ number: ++number, subject: verdict.subject, bytes, signature })
      }
      await this.#replace({ ...this.#content, state, number, gap: undefined })
      return true
    })
  }

  /** Discards the pool commitment with this signature, because no node has its batches. A replacement can then be
   *  signed. If another node of the same validator repeats the call, the replacement is kept. */
  discardCommitment(signature: Uint8Array): Promise<void> {
    return this.#inTurn(async () => {
      const { subject } = this.entries().find((each) => Buffer.compare(each.signature, signature) === 0) ?? {}
      if (subject?.kind !== 'pool-commitment') return
      const state = this.#content.state.clone()
      state.discardCommitment(subject.height)
      await this.#replace({ ...this.#content, state })
    })
  }

  /** Stops signing. Resolves when pending writes have finished, so that the record's lock can be released. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#calls.settled
    await this.#options.file.close?.()
  }

  async #signAll(requests: readonly SigningRequest[]): Promise<{ signatures: Uint8Array[]; number: number }> {
    this.#refuseIfHalted()
    if (this.#content.gap !== undefined) throw new SigningRefused({ kind: 'refused', code: 'gap' })
    const state = this.#content.state.clone()
    let { number } = this.#content
    const signatures: Uint8Array[] = []
    const fresh: RecordedSignature[] = []
    for (const request of requests) {
      const verdict = state.classify(request)
      if (verdict.kind === 'refused') throw new SigningRefused(verdict)
      if (verdict.kind === 'recorded') {
        signatures.push(verdict.entry.signature)
        continue
      }
      number += 1
      // Copy, so that the recorded bytes do not alias the caller's buffer (a Buffer's `slice` shares memory).
      const bytes = new Uint8Array(request.bytes)
      const signature = await this.#options.sign(request.kind, bytes)
      const entry = { number, subject: verdict.subject, bytes, signature }
      state.add(entry)
      fresh.push(entry)
      signatures.push(signature)
    }
    if (fresh.length > 0) await this.#record({ ...this.#content, state, number }, fresh)
    // If the record was halted during the write, the signatures must not leave the node.
    this.#refuseIfHalted()
    return { signatures, number }
  }

  #refuseIfHalted(): void {
    if (this.#halted !== undefined) throw new SigningRefused({ kind: 'refused', code: 'halted' })
  }

  /** Appends the new lines, or compacts the file if it has grown too long. */
  async #record(content: RecordContent, fresh: readonly RecordedSignature[]): Promise<void> {
    const lines = encodeEntries(fresh)
    if (this.#isMissing || this.#sizeBytes + lines.length > this.#compactAboveBytes) {
      await this.#replace(content)
      return
    }
    await this.#write(() => this.#options.file.append(lines))
    this.#content = content
    this.#sizeBytes += lines.length
  }

  /** Clears the halt after an operator's decision. */
  async #goOn(content: Omit<RecordContent, 'halted'>): Promise<void> {
    await this.#replace({ ...content, halted: undefined })
    this.#halted = undefined
  }

  async #replace(content: RecordContent): Promise<void> {
    const bytes = encodeRecord(this.#options, content)
    await this.#write(() => this.#options.file.replace(bytes))
    this.#content = content
    this.#sizeBytes = bytes.length
    const { compactAboveBytes = defaultCompactAboveBytes } = this.#options
    this.#compactAboveBytes = Math.max(compactAboveBytes, 4 * bytes.length)
    this.#isMissing = false
  }

  async #write(write: () => Promise<void>): Promise<void> {
    try {
      await write()
    } catch (error) {
      this.#failure = error
      throw error
    }
  }

  #inTurn<T>(action: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new SigningRefused({ kind: 'refused', code: 'closed' }))
    return this.#calls.run(() => {
      if (this.#failure !== undefined) {
        // `record-failed` stops the process, which would lose a halt that could not be written.
        const code = this.#halted === undefined ? 'record-failed' : 'halted'
        throw new SigningRefused({ kind: 'refused', code }, { cause: this.#failure })
      }
      return action()
    })
  }
}

function newGap({ isDecided, unsignedFrom, isPostponed }: RecoveryDecision): Gap {
  return {
    name: randomBytes(8).toString('hex'),
    isDecided,
    unsignedFrom,
    ...(isPostponed && { isPostponed }),
  }
}

/** The first record of a key, for a database that has counted another key's signatures up to `databaseNumber`.
 *  @param gapAtMs the present time if the key may have signed elsewhere. The record then has a gap. */
export function newRecordOf(owner: RecordOwner, databaseNumber: number, gapAtMs?: number): Uint8Array {
  const number = gapAtMs === undefined ? databaseNumber : numberAfterGap(databaseNumber, gapAtMs)
  return encodeRecord(owner, {
    state: new SignedState(owner.faultModel),
    number,
    countedFrom: number,
    gap: gapAtMs === undefined ? undefined : newGap(undecided),
    halted: undefined,
  })
}

/** Decodes a record's file without modifying anything on disk. Throws `StorageError`: `record-corrupted`,
 *  `record-of-another`, `format-too-new`. */
export function readRecord(
  owner: RecordOwner,
  file: Uint8Array,
): Pick<RecordContent, 'number' | 'knownNumber' | 'gap'> & { readonly lines: readonly RecordedSignature[] } {
  return decodeRecord(owner, file)
}

/** Explains why a record is missing or stale, and what to do. Returns undefined if the record is at least as recent as
 *  the database, and no database has shown it to be stale before.
 *  @param record undefined if there is no file.
 *  @param databaseNumber `ChainStore.signingNumber`: 0 if nothing signed was saved. */
export function checkAgainstDatabase(
  record: Pick<RecordContent, 'number' | 'knownNumber'> | undefined,
  databaseNumber: number,
): { readonly code: 'record-missing' | 'record-older'; readonly reason: string } | undefined {
  const { number = 0, knownNumber = 0 } = record ?? {}
  const needed = Math.max(databaseNumber, knownNumber)
  if (number >= needed) return undefined
  const goOn =
    'Signing is disabled. Make sure that no other process has the key, stop the node, run "diseq signing resume" on its home, and restart it; never restore a copy'
  // A missing record is replaced by one without signatures, which holds only the halt.
  if (number === 0) {
    const reason = `The signing record is missing, but the database shows earlier signatures. ${goOn}`
    return { code: 'record-missing', reason }
  }
  const reason = `The signing record is stale: it ends at signature ${number}, but the database shows ${needed}. ${goOn}`
  return { code: 'record-older', reason }
}
