// Messages between nodes and their signer: JSON objects, one a line, bytes in base64. Both ends belong to one operator,
// so a wrong line means a wrong program at the other end, and the connection is closed.
import type { Duplex } from 'node:stream'
import type { Gap, SigningHalt } from '../storage/index.ts'
import { type Ask, type Question, questions } from './questions.ts'

export const signerProtocol = 2

/** Most characters of a line. The largest signed bytes, a pool commitment's, take 60 KB. */
const lineMaxChars = 4 * 1024 * 1024

/** State of the signing record, sent with every answer. */
export interface SignerState {
  readonly number: number
  readonly gap: Gap | undefined
  readonly halted: SigningHalt | undefined
  /** Nothing is signed at lower heights. */
  readonly firstHeight: number
  /** Highest height of a vote or proposal, whichever node asked. Absent in signers of earlier releases. */
  readonly votedHeight?: number
  /** Another node is served first, and this one stands by. */
  readonly isBehindAnother: boolean
  /** The record is older than the signatures that a node's database knows of. */
  readonly isRecordOld: boolean
}

export interface Reply {
  readonly id: number
  readonly state?: SignerState
  readonly answer?: unknown
  /** Sentence for the operator of the node. */
  readonly error?: string
}

/** Writes one value as a line. */
export function writeLine(stream: Duplex, value: unknown): void {
  if (stream.writable) stream.write(`${JSON.stringify(value, encodeBytes)}\n`)
}

/** Calls `onValue` with each line's value. Closes the stream at the first line that is not JSON or too long, or that
 *  `onValue` throws for. */
export function readLines(stream: Duplex, onValue: (value: unknown) => void): void {
  let rest = ''
  stream.setEncoding('utf8')
  stream.on('data', (text: string) => {
    const lines = text.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ''
    try {
      if (rest.length > lineMaxChars) throw new SyntaxError('the line is too long')
      for (const line of lines) onValue(JSON.parse(line, decodeBytes))
    } catch (error) {
      stream.destroy(error instanceof Error ? error : new Error(String(error)))
    }
  })
}

/** Reads a question of a node. @throws TypeError if it is none. */
export function readQuestion(value: unknown): { readonly id: number; readonly question: Question } {
  const fields = value as Record<string, unknown> | null
  if (typeof fields !== 'object' || fields === null || !Number.isSafeInteger(fields.id))
    throw wrong('a question')
  const { ask } = fields
  if (typeof ask !== 'string' || !Object.hasOwn(questions, ask) || !questions[ask as Ask].isValid(fields))
    throw wrong('a question')
  return { id: Number(fields.id), question: fields as unknown as Question }
}

/** Reads a signer's reply. @throws TypeError if it is none. */
export function readReply(value: unknown): Reply {
  const fields = value as Partial<Reply> | null
  if (typeof fields !== 'object' || fields === null || !Number.isSafeInteger(fields.id))
    throw wrong('a reply')
  return fields as Reply
}

function wrong(name: string): TypeError {
  return new TypeError(`the other end sent something that is not ${name} in this protocol`)
}

/** A Buffer has turned itself into an object by then, so this looks at the original. */
function encodeBytes(this: unknown, key: string, value: unknown): unknown {
  const original = (this as Record<string, unknown>)[key]
  return original instanceof Uint8Array ? { base64: Buffer.from(original).toString('base64') } : value
}

function decodeBytes(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !('base64' in value)) return value
  if (typeof value.base64 !== 'string') throw wrong('a message')
  return new Uint8Array(Buffer.from(value.base64, 'base64'))
}
