// The chain that model nodes report to senders. Its headers, signatures and Merkle roots are real, so that a client with
// the genesis file can verify them.
import { createHash } from 'node:crypto'
import {
  decodeEnvelope,
  encodeCertificate,
  encodeEnvelope,
  encodeHeader,
  encodeMessage,
  encodeSenderStatement,
} from '../../src/core/codec/index.ts'
import { signingInput } from '../../src/core/crypto/domain.ts'
import { createSigner } from '../../src/core/crypto/index.ts'
import { proofTypes } from '../../src/proofs/index.ts'
import type { BlockId, Hash, Header } from '../../src/core/types/index.ts'
import { builder, firstHeader, trust } from './model-blocks.ts'

/** The first 12 characters of its content name it. */
export interface Message {
  /** Its data, with one character for each byte. */
  readonly text: string
  readonly namespace?: string
  readonly timestamp?: number
  readonly expiresAt?: number
}

export interface Known {
  readonly name: string
  readonly id: string
  readonly bytes: Uint8Array
  readonly expiresAt: number
}

interface Block {
  readonly id: BlockId
  readonly header: Header
  readonly messages: readonly Known[]
}

export interface Position {
  readonly height: number
  readonly index: number
}

const sha256 = (...parts: Uint8Array[]) => createHash('sha256').update(Buffer.concat(parts)).digest()
const base64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')

export function knownOf({ text, timestamp = 0, ...rest }: Message): Known {
  const data = Buffer.from(text, 'latin1')
  const bytes = encodeMessage({ data, timestamp, ...rest })
  const id = sha256(bytes).toString('hex')
  const name = Buffer.from((decodeEnvelope(data)?.content ?? data).subarray(0, 12))
  return { name: name.toString().trim(), id, bytes, expiresAt: rest.expiresAt ?? Infinity }
}

/** The message with a valid signature, and the nonce and expiry that this needs. */
export function signed({ text, ...rest }: Message): Message {
  const { publicKey, sign } = createSigner(new Uint8Array(32))
  const [content, fields] = [Buffer.from(text), { timestamp: 1, expiresAt: 8_000, ...rest }]
  const bytes = encodeSenderStatement(publicKey, { ...fields, data: content }, trust.sha256)
  const signature = sign(signingInput({ kind: 'message', genesisHash: trust.genesis.hash, bytes }))
  const envelope = encodeEnvelope({ sender: publicKey, signature, content })
  return { ...fields, text: Buffer.from(envelope).toString('latin1') }
}

export class ModelChain {
  readonly #blocks: Block[] = []
  /** Sets the blocks after a rollback apart from those that they replace. */
  #rollbackCount = 0

  get height(): number {
    return this.#blocks.length
  }

  get names(): string[] {
    return this.#blocks.flatMap(({ messages }) => messages.map(({ name }) => name))
  }

  idAt(height: number): string {
    return this.#blocks[height - 1]?.id ?? trust.genesis.hash
  }

  add(messages: readonly Known[]): void {
    const height = this.height + 1
    const header: Header = {
      ...firstHeader,
      height,
      time: firstHeader.time + 1_000 * height + this.#rollbackCount,
      previousBlockId: this.idAt(height - 1) as BlockId,
      sequenceRoot: treeOf(messages, []).root as Hash,
      messageCount: messages.length,
    }
    this.#blocks.push({ id: sha256(encodeHeader(header)).toString('hex') as BlockId, header, messages })
  }

  rollBack(height: number): void {
    this.#blocks.length = height
    this.#rollbackCount++
  }

  /** Within the blocks from `first` to `last`. */
  positionOf(id: string, first = 1, last = this.height): Position | undefined {
    for (const { header, messages } of this.#blocks.slice(first - 1, last)) {
      const index = messages.findIndex((each) => each.id === id)
      if (index >= 0) return { height: header.height, index }
    }
    return undefined
  }

  /** As `/v1/headers`. Above the tip it is a forgery, whose signature is of another block. */
  headerProof(height: number): object {
    const { header, finalization } = this.#final(height)
    return { type: proofTypes.headers, headers: [header], finalization }
  }

  /** One of the `blocks` of `/v1/messages/proofs`. */
  positionsProof(height: number, indexes: readonly number[]): object {
    return { ...this.#final(height), path: treeOf(this.#blocks[height - 1]?.messages ?? [], indexes).path }
  }

  /** As `/v1/messages/ID/proof`. */
  finalityProof({ bytes }: Known, { height, index }: Position): object {
    return {
      type: proofTypes.finality,
      ...this.positionsProof(height, [index]),
      message: base64(bytes),
      index,
    }
  }

  #final(height: number): { header: string; finalization: string } {
    const block = this.#blocks[height - 1]
    const vote = { kind: 'finalize', height, view: 0, blockId: this.idAt(height) as BlockId } as const
    return {
      header: base64(encodeHeader(block?.header ?? { ...firstHeader, height })),
      finalization: base64(encodeCertificate(builder.certificate(vote))),
    }
  }
}

/** The root, and the multiproof of these indexes (docs/reference/proofs.md). */
function treeOf(messages: readonly Known[], indexes: readonly number[]): { root: string; path: string[] } {
  const path: string[] = []
  let level = messages.map(({ id }) => sha256(Buffer.of(0), Buffer.from(id, 'hex')))
  for (let known = indexes; level.length > 1; known = known.map((index) => index >> 1)) {
    const above: typeof level = []
    for (let at = 0; at < level.length; at += 2) {
      const [left, right] = level.slice(at, at + 2) as [Buffer<ArrayBuffer>, Buffer<ArrayBuffer>?]
      if (right && known.includes(at) !== known.includes(at + 1))
        path.push((known.includes(at) ? right : left).toString('hex'))
      above.push(right ? sha256(Buffer.of(1), left, right) : left)
    }
    level = above
  }
  return { root: (level[0] ?? sha256()).toString('hex'), path }
}
