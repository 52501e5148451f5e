// Text format of the signing record, for its file and for export. The file has a
// header line and one line per signature: a JSON object, a space, a checksum. The header's `kept` field says how many
// signatures were written atomically with the header. The rest were appended, with consecutive numbers. So a crash can
// only truncate the appended lines, possibly in mid-line.
import { createHash } from 'node:crypto'
import type { FaultModel, Hash, Height, PublicKey, SignedKind } from '../../../core/types/index.ts'
import { StorageError } from '../errors.ts'
import { marksOfOld, type OldHead } from './old-heads.ts'
import {
  type Gap,
  type RecordedSignature,
  SignedState,
  type SigningHalt,
  subjectOf,
} from './double-sign-protection.ts'

/** Owner of the signatures in a record. */
export interface RecordOwner {
  readonly genesisHash: Hash
  readonly votingKey: PublicKey
  /** Determines whether two finalizes at one height conflict. */
  readonly faultModel: FaultModel
}

/** Everything that a record contains. */
export interface RecordContent {
  readonly state: SignedState
  /** The highest sequence number. */
  readonly number: number
  /** The sequence number when the last gap was opened. Release 0.8.0 and earlier omit it. */
  readonly countedFrom?: number | undefined
  readonly gap: Gap | undefined
  readonly halted: SigningHalt | undefined
  /** Defined if the record is halted as `stale`: the highest sequence number that a database knew of. */
  readonly knownNumber?: number | undefined
}

interface Head {
  readonly record: typeof recordName
  readonly version: number
  readonly genesis: string
  readonly votingKey: string
  readonly number: number
  readonly countedFrom?: number | undefined
  readonly kept: number
  readonly from: Height
  readonly lateTo: Height
  readonly gap?: Gap
  /** A stale record is written as `used-elsewhere` with a `knownNumber`. Earlier releases ignore that field, so they
   *  still open the record, refuse to sign, and advise the same command. */
  readonly halted?: SigningHalt
  readonly knownNumber?: number
}

interface EntryFields {
  readonly number: number
  readonly kind: SignedKind
  /** Base64. */
  readonly bytes: string
  readonly signature: string
}

const recordName = 'diseq-signing-record'
/** Older releases must refuse this version, because they would not honor its restrictions on signing, such as `gap`. */
const recordVersion = 3
const halts: readonly unknown[] = ['exported', 'used-elsewhere'] satisfies SigningHalt[]
const checksumDigits = 16
const newline = 0x0a
const signedKinds: readonly string[] = ['pool-commitment', 'proposal', 'notarize', 'nullify', 'finalize']

/** Text of the whole file. */
export function encodeRecord(owner: RecordOwner, content: RecordContent): Uint8Array {
  const entries = content.state.entries()
  const lines = [lineOf(headOf(owner, content, entries.length)), ...entries.map(entryLine)]
  return Buffer.from(lines.join(''))
}

/** Lines to append for new signatures. */
export function encodeEntries(entries: readonly RecordedSignature[]): Uint8Array {
  return Buffer.from(entries.map(entryLine).join(''))
}

/** Decodes a file. The trailing `tornBytes` belong to an append that never became durable, so none of the signatures in
 *  them was sent.
 *  Throws `StorageError`: `record-corrupted`, `record-of-another`, `format-too-new`. */
export function decodeRecord(
  owner: RecordOwner,
  file: Uint8Array,
): RecordContent & {
  readonly tornBytes: number
  /** Written in an older version of the format. */
  readonly isOld: boolean
  /** All lines, including those that no longer matter. */
  readonly lines: readonly RecordedSignature[]
} {
  const end = file.lastIndexOf(newline) + 1
  const lines = Buffer.from(file.subarray(0, end)).toString('utf8').split('\n').slice(0, -1)
  const fields = lines.map((line, at) => parseLine(line, at + 1))
  const head = readHead(fields[0], owner, (reason) => damaged(1, reason))
  const entries = fields.slice(1).map((value, at) => readEntry(value, (reason) => damaged(at + 2, reason)))
  if (entries.length < head.kept) throw damaged(lines.length + 1, 'truncated')

  const content = contentOf(owner, head, entries.slice(0, head.kept))
  let { number } = head
  for (const [at, entry] of entries.slice(head.kept).entries()) {
    const line = head.kept + at + 2
    number += 1
    if (entry.number !== number) throw damaged(line, `number ${entry.number} instead of ${number}`)
    addChecked(content.state, entry, line)
  }
  const tornBytes = file.length - end
  return { ...content, number, tornBytes, isOld: !('from' in head), lines: entries }
}

function headOf(owner: RecordOwner, content: RecordContent, kept: number): Head {
  const { state, number, countedFrom, gap, halted, knownNumber = 0 } = content
  const { genesisHash: genesis, votingKey } = owner
  const { from, lateTo } = state
  const halt =
    halted === 'stale' ? ({ halted: 'used-elsewhere', knownNumber } as const) : halted && { halted }
  return {
    record: recordName,
    version: recordVersion,
    genesis,
    votingKey,
    number,
    countedFrom,
    kept,
    from,
    lateTo,
    ...(gap && { gap }),
    ...halt,
  }
}

function contentOf(
  { faultModel }: RecordOwner,
  head: Head | OldHead,
  kept: readonly RecordedSignature[],
): RecordContent {
  const { from, lateTo, gap, halted } = 'from' in head ? head : marksOfOld(head, kept)
  const state = new SignedState(faultModel)
  for (const entry of kept) state.add(entry)
  state.signFrom(from, lateTo)
  const stale = 'knownNumber' in head && ({ halted: 'stale', knownNumber: head.knownNumber } as const)
  const countedFrom = 'from' in head ? head.countedFrom : undefined
  return { state, number: head.number, countedFrom, gap, halted, ...stale }
}

/** Adds a line's signature. A line that violates the double-sign rules was not written by this code, so it is
 *  damaged. */
function addChecked(state: SignedState, entry: RecordedSignature, line: number): void {
  const { kind } = entry.subject
  const verdict = state.classify({ kind, bytes: entry.bytes })
  if (verdict.kind === 'new') state.add(entry)
  else if (verdict.kind === 'recorded' || verdict.code !== 'forgotten')
    throw damaged(line, 'it conflicts with an earlier line')
}

function entryLine(entry: RecordedSignature): string {
  return lineOf(entryFields(entry))
}

function entryFields({ number, subject, bytes, signature }: RecordedSignature): EntryFields {
  const base64 = (part: Uint8Array) => Buffer.from(part).toString('base64')
  return { number, kind: subject.kind, bytes: base64(bytes), signature: base64(signature) }
}

function lineOf(fields: Head | EntryFields): string {
  const text = JSON.stringify(fields)
  return `${text} ${checksumOf(text)}\n`
}

function parseLine(line: string, number: number): unknown {
  const split = line.lastIndexOf(' ')
  const text = line.slice(0, Math.max(0, split))
  if (line.slice(split + 1) !== checksumOf(text)) throw damaged(number, 'checksum mismatch')
  const value: unknown = JSON.parse(text)
  return value
}

function checksumOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, checksumDigits)
}

type AnyHead = (Head | OldHead) & { readonly kept: number }

function readHead(value: unknown, owner: RecordOwner, fail: (reason: string) => StorageError): AnyHead {
  if (!isObject(value) || value.record !== recordName) throw fail('not a signing record')
  const { version, genesis, votingKey } = value
  if (typeof version === 'number' && version > recordVersion) {
    const message = `the signing record has version ${version}, but this version of diseq supports only up to ${recordVersion}; upgrade diseq`
    throw new StorageError('format-too-new', message)
  }
  if (genesis !== owner.genesisHash || votingKey !== owner.votingKey) {
    const reason =
      genesis === owner.genesisHash
        ? `voting key ${votingKey}, but this home has ${owner.votingKey}; use this validator's own record or, if it is lost, remove the wrong one and run "diseq signing resume" on this home`
        : `network with genesis hash ${genesis}, but this home's genesis.json has ${owner.genesisHash}; use files from a single network`
    throw new StorageError('record-of-another', `the signing record belongs to the ${reason}`)
  }
  const isWhole =
    isInteger(value.number) &&
    isInteger(value.kept) &&
    (version === recordVersion ? isHead(value) : (version === 1 || version === 2) && isOldHead(value))
  if (!isWhole) throw fail('its header is incomplete')
  return value as unknown as AnyHead
}

function isHead({
  from,
  lateTo,
  gap,
  halted,
  knownNumber = 0,
  countedFrom = 0,
}: Record<string, unknown>): boolean {
  const { name, isDecided, unsignedFrom = 0 } = isObject(gap) ? gap : {}
  const isGap = typeof name === 'string' && typeof isDecided === 'boolean' && isInteger(unsignedFrom)
  return (
    [from, lateTo, knownNumber, countedFrom].every((each) => isInteger(each)) &&
    (gap === undefined || isGap) &&
    isHalt(halted)
  )
}

function isOldHead({ voteHeight, commitmentHeight, signFrom, ...rest }: Record<string, unknown>): boolean {
  const areMarks = isInteger(voteHeight, -1) && isInteger(commitmentHeight, -1) && isInteger(signFrom)
  return areMarks && typeof rest.awaitsFloor === 'boolean' && isHalt(rest.halted)
}

function isHalt(value: unknown): boolean {
  return value === undefined || halts.includes(value)
}

function readEntry(value: unknown, fail: (reason: string) => StorageError): RecordedSignature {
  const fields = isObject(value) ? value : {}
  const { number, kind } = fields
  const bytes = fromBase64(fields.bytes)
  const signature = fromBase64(fields.signature)
  if (!isInteger(number, 1) || bytes === undefined || signature === undefined || !isKind(kind)) {
    throw fail('a signature is incomplete')
  }
  const subject = subjectOf({ kind, bytes })
  if (subject === undefined) throw fail(`signature ${number} is not for a ${kind}`)
  return { number, subject, bytes, signature }
}

function damaged(line: number, reason: string): StorageError {
  const message = `the signing record is corrupted at line ${line}: ${reason}; signing is disabled. Run "diseq signing resume" on this home; never restore a copy`
  return new StorageError('record-corrupted', message)
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isInteger(value: unknown, min = 0): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min
}

function isKind(value: unknown): value is SignedKind {
  return typeof value === 'string' && signedKinds.includes(value)
}

function fromBase64(value: unknown): Uint8Array | undefined {
  if (typeof value !== 'string') return undefined
  const bytes = Buffer.from(value, 'base64')
  return bytes.toString('base64') === value ? new Uint8Array(bytes) : undefined
}
