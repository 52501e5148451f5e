// Reads JSON files that people send each other: genesis, validators' records, requests for other validators, proofs. Mail
// and chat programs wrap their lines, curl their quotation marks, and put a greeting or a Markdown fence around them. Undoing
// this is safe: signatures protect the records and proofs, and operators compare the genesis hash.
import { HomeError } from './home-error.ts'
import { readTextFile } from './text.ts'

type SentKind = 'genesis' | 'validator-record' | 'signing-record' | 'set-request' | 'checkpoint' | 'proof'

interface Description {
  readonly name: string
  readonly command: string
  /** Recognises the kind by the beginning of the text. */
  readonly isLike: (start: string) => boolean
}

const descriptions: Readonly<Record<SentKind, Description>> = {
  genesis: {
    name: 'a genesis file',
    command: 'diseq genesis',
    isLike: (start) => hasField(start, 'chainId') && hasField(start, 'faultModel'),
  },
  'validator-record': {
    name: 'a validator record',
    command: 'diseq keys',
    isLike: (start) => hasField(start, 'votingKey') && hasField(start, 'proofs'),
  },
  'signing-record': {
    name: 'an exported signing record',
    command: 'diseq signing export',
    isLike: (start) => /"record"\s*:\s*"diseq-signing-record"/.test(start),
  },
  'set-request': {
    name: 'a change request',
    command: 'diseq validators propose',
    isLike: (start) => /["“”„]diseq\/\d+\/set-(request|approval|ready)["“”„]/.test(start),
  },
  checkpoint: {
    name: 'a checkpoint',
    command: 'diseq checkpoint',
    isLike: (start) => /["“”„]diseq\/\d+\/checkpoint["“”„]/.test(start),
  },
  proof: {
    name: 'a proof',
    command: 'diseq proof',
    isLike: (start) => /"type"\s*:\s*"diseq\/\d+\//.test(start),
  },
}

/** Characters that show the kind. The largest validator's record is half as long. */
const startLength = 4_096
/** Shortest value that only machines write: a peer id. Longer ones are keys, signatures and encoded bytes. */
const machineValueLength = 40

/** Text of a JSON file, as it was before it was sent. @throws HomeError 'wrong-file' if it is of another kind, and the
 *  errors of `readTextFile`. */
export function readSentFile(path: string, wanted: SentKind): string {
  const text = readTextFile(path)
  const wrong = wrongKindOf(text, wanted)
  if (wrong !== undefined) throw new HomeError('wrong-file', `${path}: ${wrong}`)
  return originalJson(text)
}

/** Sentence for a text that is evidently something else than the wanted kind; undefined for any other text. */
export function wrongKindOf(text: string, wanted: SentKind): string | undefined {
  const start = text.slice(0, startLength)
  const needed = `expected ${descriptions[wanted].name} from "${descriptions[wanted].command}"`
  if (start.trim() === '') return `the file is empty; ${needed}`
  if (/^\s*[0-9a-f]{64}\s*$/i.test(text))
    return `this is a secret key; ${needed}. If anyone else has seen this file, generate new keys`
  if (descriptions[wanted].isLike(start)) return undefined
  const actual = Object.values(descriptions).find(({ isLike }) => isLike(start))
  return actual === undefined ? undefined : `this is ${actual.name}; ${needed}`
}

/** The JSON text within a message as mail and chat programs deliver it. Returns the text itself if it is JSON, or if no
 *  JSON can be found in it. */
export function originalJson(text: string): string {
  if (isJson(text)) return text
  const unquoted = text.replace(/^(?:[>|] ?)+/gm, '')
  const object = unquoted.slice(unquoted.indexOf('{'), unquoted.lastIndexOf('}') + 1)
  const straight = object.includes('"') ? object : object.replace(/[“”„]/g, '"')
  const found = straight.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[^"]+/gs, (part) =>
    part.startsWith('"') ? unwrapped(part) : part.replace(/[\p{Zs}\u200b\ufeff]/gu, ' '),
  )
  return isJson(found) ? found : text
}

/** A string without the line breaks that a mail program put into it. It wraps names at a blank, and keys anywhere. */
function unwrapped(string: string): string {
  if (!string.includes('\n')) return string
  const joined = string.replace(/\s*\n\s*/g, '')
  return joined.length > machineValueLength && !/\s/.test(joined) ? joined : string.replace(/\s*\n\s*/g, ' ')
}

function hasField(start: string, name: string): boolean {
  return new RegExp(`["“”„]${name}["“”„]\\s*:`).test(start)
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    // The reader of the text describes the fault.
    return false
  }
}
