// Reads JSON files that people exchange: genesis files, validator records, change requests and proofs. Email and chat
// clients wrap lines, substitute curly quotes, and add greetings or Markdown fences. Undoing that is safe: signatures
// protect records and proofs, and operators compare the genesis hash.
import { originalJson } from '../../util/json.ts'
import { HomeError } from './home-error.ts'
import { readTextFile } from './text.ts'

type SentKind = 'genesis' | 'validator-record' | 'set-request' | 'checkpoint' | 'proof'

interface Description {
  readonly name: string
  readonly command: string
  /** Recognizes this kind of file from the start of its text. */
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

/** Number of leading characters inspected. The largest validator record is half as long. */
const startLength = 4_096

/** Reads a JSON file, undoing any mangling in transit.
 *  @throws HomeError 'wrong-file' if it is the wrong kind of file, and the errors of `readTextFile`. */
export function readSentFile(path: string, wanted: SentKind): string {
  const text = readTextFile(path)
  const wrong = wrongKindOf(text, wanted)
  if (wrong !== undefined) throw new HomeError('wrong-file', `${path}: ${wrong}`)
  return originalJson(text)
}

/** Returns an error message if the text is clearly not the wanted kind of file; otherwise undefined. */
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

function hasField(start: string, name: string): boolean {
  return new RegExp(`["“”„]${name}["“”„]\\s*:`).test(start)
}
