// A reader's list of senders: whose signed messages count, and at which heights (docs/guides/signed-messages.md). The parser
// tolerates what email and spreadsheets add, and refuses a line whenever ignoring a part of it could trust too much.
// python/diseq_verify.py has the same rules, and test/vectors/senders.json tests both.
import { type Decoded, decodeText } from '../../core/codec/index.ts'
import { isValidPublicKey } from '../../core/crypto/portable/index.ts'
import type { Message, PublicKey } from '../../core/types/index.ts'
import { type SenderTrust, type SenderVerdict, verifySignedMessage } from './sender-verdict.ts'

/** One line of a list of senders. */
export interface ListedSender {
  readonly name: string
  /** The first and the last block in which the key's messages count; 0 and `Infinity` if the line has no bound. */
  readonly from: number
  readonly to: number
}

/** The lines of a list by public key, in ascending and disjoint ranges. */
export type Senders = ReadonlyMap<string, readonly ListedSender[]>

/** Why a message does not count for a reader with a list of senders. */
export type SkipReason = 'not-signed' | 'bad-expiry' | 'bad-signature' | 'unlisted' | 'outside-validity'

export type ListedVerdict =
  | {
      readonly ok: true
      readonly sender: PublicKey
      readonly senderName: string
      readonly content: Uint8Array
    }
  | { readonly ok: false; readonly reason: SkipReason }

/** The line that makes a key valid in the block at `height`, if there is one. */
export function senderAt(senders: Senders, key: string, height: number): ListedSender | undefined {
  return senders.get(key)?.find(({ from, to }) => from <= height && height <= to)
}

/** Like `verifySignedMessage`, but also requires that `senders` lists the key for this height. */
export function verifyListedMessage({
  senders,
  ...signed
}: {
  readonly trust: SenderTrust
  readonly senders: Senders
  readonly message: Message
  readonly height: number
}): ListedVerdict {
  return listedVerdictOf(verifySignedMessage(signed), senders, signed.height)
}

/** Applies a list of senders to the verdict on a message in block `height`. */
export function listedVerdictOf(verdict: SenderVerdict, senders: Senders, height: number): ListedVerdict {
  if (!verdict.ok) return { ok: false, reason: verdict.reason }
  const listed = senderAt(senders, verdict.sender, height)
  if (listed !== undefined) return { ...verdict, senderName: listed.name }
  return { ok: false, reason: senders.has(verdict.sender) ? 'outside-validity' : 'unlisted' }
}

const hexKey = /[([]?(?<![\p{L}\p{N}])(?:0x)?([0-9a-f]{64})(?![\p{L}\p{N}])[)\]]?/iu
/** Punctuation that email clients, lists, tables and spreadsheets put around a name. */
const decoration = ' \t>*•|,;:="\'`“”„‘’<–—-'
const margin = /^[ \t>|,]*(?:(?:[-*–—]|\d{1,4}[.)])[ \t]+|•[ \t]*)?/
/** Any other start may be meant as a comment, such as `;`, `//` or `--`. */
const entryStart = /^(?!REM[ \t])(?:\*\*)?["'`“„‘<([]?[\p{L}\p{N}@_]/u
/** A number such as "#2" is part of a name. */
const commentStart = /#(?!\d{1,9}(?![\p{L}\p{N}]))/u
const bound = /(?<![^ \t,;|])(from|to)=(\d{1,15})(?=[ \t,;|]*(?:$|from=|to=))/g
const likeBound = /\b(?:from|to|until)[ \t]*[=:]?[ \t]*\d/i
const likeRevocation = /\b(?:revoked|disabled|expired|removed|inactive|compromised|stolen)\b/i

interface Entry extends ListedSender {
  readonly key: string
  readonly line: number
  /** A comment that is attached to its `#`, and so may be meant as part of the name. */
  readonly tag: string
}

/** Parses a list of senders, given as text or a file's bytes. A line is `KEY NAME [from=HEIGHT] [to=HEIGHT]`. The
 *  reason for a failure names the line but does not quote it, because it may be a secret. */
export function parseSenders(file: string | Uint8Array): Decoded<Senders> {
  return parseSendersWith(file, isValidPublicKey)
}

/** Like `parseSenders`, for a bundle that has no curve arithmetic to check keys with. */
export function parseSendersWith(
  file: string | Uint8Array,
  isKey: (hex: string) => boolean,
): Decoded<Senders> {
  const decoded = typeof file === 'string' ? ({ ok: true, value: file } as const) : decodeText(file)
  if (!decoded.ok) return decoded
  const lines = decoded.value
    .replace(/\p{Cf}/gu, '')
    .split(/\r\n?|\n/)
    .map((line) => line.replace(/(?!\t)[\p{Cc}\p{Z}]/gu, ' '))
  if (lines.some((line) => line.includes('PRIVATE KEY')))
    return {
      ok: false,
      reason: 'it contains a secret key; list the public key that "diseq sender-key" prints',
    }
  const entries: Entry[] = []
  let hasHeights = false
  for (const [at, whole] of lines.entries()) {
    if (bare(whole).startsWith('#') || bare(whole) === '') continue
    const end = commentStart.exec(whole)?.index ?? whole.length
    const [text, comment] = [whole.slice(0, end), whole.slice(end + 1)]
    const version = /^version (\d+)$/i.exec(bare(text))?.[1]
    if (version === undefined) {
      const entry = entryOf(text.replace(margin, ''), comment, { hasHeights, isKey })
      if (typeof entry === 'string') return refused(at + 1, entry)
      entries.push({ ...entry, line: at + 1 })
    } else if (version === '2' && entries.length === 0) hasHeights = true
    else return refused(at + 1, 'only "version 2" is supported, and only before the first key')
  }
  if (entries.length === 0)
    return { ok: false, reason: 'it lists no sender; put a public key and a name on each line' }
  return sendersOf(entries)
}

/** An entry, or the reason why the line is refused. */
function entryOf(
  line: string,
  comment: string,
  { hasHeights, isKey }: { readonly hasHeights: boolean; readonly isKey: (hex: string) => boolean },
): Omit<Entry, 'line'> | string {
  const bounds = [...line.matchAll(bound)]
  const text = line.replace(bound, '')
  const [before = '', digits, after = '', second] = text.split(hexKey)
  if (digits === undefined) return 'expected a public key of 64 hex digits; comments start with #'
  if (second !== undefined) return 'several keys; put each on its own line'
  if (!entryStart.test(text)) return 'expected a key or a name first; comments start with #'
  const key = digits.toLowerCase()
  if (!isKey(key)) return 'not an Ed25519 public key; check it for typos'
  const [name = key, excess] = [before, after].map(bare).filter((side) => side !== '')
  if (excess !== undefined || hasExtraColumn(text))
    return 'expected only a key and a name; comments start with #'
  if (likeRevocation.test(name))
    return 'a name cannot revoke a key; use "version 2" and to=HEIGHT, or remove the line'
  const { from = 0, to = Infinity } = Object.fromEntries(bounds.map(([, side, at]) => [side, Number(at)]))
  const isRepeated = new Set(bounds.map(([, side]) => side)).size < bounds.length
  if (
    isRepeated ||
    name.includes('=') ||
    likeBound.test(name) ||
    /\b(?:from|to)=/i.test(`${text} ${comment}`)
  )
    return 'expected from=HEIGHT and to=HEIGHT at most once, after the name and before any comment'
  if (bounds.length > 0 && !hasHeights) return 'a list with heights must begin with the line "version 2"'
  if (from > to) return 'from is above to'
  return { key, name, from, to, tag: /^[^ \t]*/.exec(comment)?.[0] ?? '' }
}

/** Whether the key has a column of its own in a row with more than two. */
function hasExtraColumn(text: string): boolean {
  const cells = text
    .replace(/"[^"]*"/g, (quoted) => quoted.replace(/[,;|\t]/g, ' '))
    .split(/[,;|\t]/)
    .map(bare)
    .filter((cell) => cell !== '')
  return cells.length > 2 && cells.some((cell) => cell.replace(hexKey, '') === '')
}

function sendersOf(entries: Entry[]): Decoded<Senders> {
  const senders = new Map<string, ListedSender[]>()
  const lastOfKey = new Map<string, Entry>()
  const lastOfName = new Map<string, Entry>()
  for (const entry of entries.sort((a, b) => a.from - b.from)) {
    const { key, name, from, to, line, tag } = entry
    const [earlier, namesake] = [lastOfKey.get(key), lastOfName.get(name)]
    if (earlier !== undefined && earlier.to >= from)
      return refused(line, `this key is already listed for some of these heights, in line ${earlier.line}`)
    if (namesake !== undefined && namesake.tag !== tag)
      return refused(line, `its name differs from line ${namesake.line} only after #, which starts a comment`)
    lastOfKey.set(key, entry)
    lastOfName.set(name, entry)
    if (earlier === undefined) senders.set(key, [])
    senders.get(key)?.push({ name, from, to })
  }
  return { ok: true, value: senders }
}

/** Strips the decoration at both ends, and collapses whitespace. */
function bare(text: string): string {
  let [start, end] = [0, text.length]
  while (start < end && decoration.includes(text.charAt(start))) start++
  while (start < end && decoration.includes(text.charAt(end - 1))) end--
  return text.slice(start, end).replace(/[ \t]+/g, ' ')
}

function refused(line: number, why: string): Decoded<Senders> {
  return { ok: false, reason: `line ${line}: ${why}` }
}
