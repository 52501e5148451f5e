// NDJSON submission (`application/x-ndjson`), one message per line. Lines are submitted in groups while the body is
// still arriving, so only one group and the ids are in memory. If a line is refused, earlier groups stay accepted and
// the error lists their ids. A client that outpaces the chain gets backpressure instead of a refusal midway.
import type { ServerResponse } from 'node:http'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyRequest } from 'fastify'
import { weighJson } from '../../core/codec/index.ts'
import type { Message, MessageId } from '../../core/types/index.ts'
import { linesOf, parseJson } from './body.ts'
import type { BodyCharge } from './body-charge.ts'
import { firstLine } from './body-text.ts'
import { costOfMessages, messageCostBytes } from './budget/write-queue.ts'
import { type ApiContext, createBodyCharge, createBodyReader } from './context.ts'
import { askForBody } from './continuing.ts'
import { ApiError, errorOfRefusal, sentenceOfValidation } from './errors.ts'
import { type MessageInput, messageOfInput } from './message-input.ts'
import type { Accepted, Submission, Submitter } from './ports.ts'
import { compileSchema } from './validator.ts'

const maxGroupMessages = 1_000
const maxGroupBytes = 1024 * 1024
/** Lines that arrive slowly do not wait for a full group. */
const maxGroupAgeMs = 1_000
/** Allowance per line for everything except the data. */
const lineOverheadBytes = 1024
/** Maximum JSON arrays, objects and fields per line. A message has five. */
const maxLineParts = 1_000
/** Lines that are parsed in one turn. */
const linesPerTurn = 50
/** Memory of an id, which is kept for the response. */
const idBytes = 64
/** Retry interval while the pool is full. */
const retryMs = 100

const isMessageInput = compileSchema<MessageInput>({ $ref: 'MessageInput#' })

/** Returns the ids in line order, and which lines were duplicates.
 *  @throws ApiError with the line's index and the ids accepted before its group. */
export async function submitLines(
  context: ApiContext,
  request: FastifyRequest,
  { payload, response, since }: { payload: Readable; response: ServerResponse; since: number | undefined },
): Promise<Accepted> {
  const stream = new MessageStream(context, request, response, since)
  try {
    askForBody(request.raw)
    await stream.take(payload, createBodyReader(context, request))
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    const location = error.code === 'message-too-large' ? { index: stream.lineCount } : {}
    throw new ApiError(error.code, error.message, { ...location, ...error.details, ids: stream.ids })
  }
  if (stream.ids.length === 0) throw new ApiError('invalid-body', 'The body contains no messages.')
  const { ids, duplicates } = stream
  return { kind: 'accepted', ids, duplicates }
}

class MessageStream {
  readonly ids: MessageId[] = []
  readonly duplicates: number[] = []
  readonly #context: ApiContext
  readonly #client: Submitter
  readonly #charge: BodyCharge
  readonly #response: ServerResponse
  #group: Message[] = []
  #groupBytes = 0
  #groupSinceMs = 0
  /** Remaining time that the request may wait for pool capacity or quota. */
  #waitLeftMs: number

  constructor(
    context: ApiContext,
    request: FastifyRequest,
    response: ServerResponse,
    since: number | undefined,
  ) {
    this.#context = context
    this.#client = { address: request.clientAddress, caller: request.caller, since }
    this.#charge = createBodyCharge(context, request)
    this.#response = response
    this.#waitLeftMs = context.options.streamedWaitMaxMs
  }

  /** Lines read so far, accepted or not. */
  get lineCount(): number {
    return this.ids.length + this.#group.length
  }

  /** Submits all lines. If the client times out, the lines received so far are still submitted. */
  async take(payload: Readable, reader: ReturnType<typeof createBodyReader>): Promise<void> {
    try {
      await this.#takeLines(payload, reader)
    } catch (error) {
      if (error instanceof ApiError && error.code === 'request-timeout') await this.#submitGroup()
      throw error
    }
    await this.#submitGroup()
  }

  async #takeLines(payload: Readable, reader: ReturnType<typeof createBodyReader>): Promise<void> {
    const { options, ports, writes } = this.#context
    const maxLineBytes = Math.ceil(ports.limits().maxMessageBytes / 3) * 4 + lineOverheadBytes
    const flush = async (): Promise<void> => {
      await this.#submitGroup()
      reader.release()
      reader.hold(this.ids.length * idBytes)
    }
    const chunks = reader.chunks(payload, options.maxStreamedBytes, async (chunk) => {
      if (await this.#isDueBefore(chunk)) await flush()
    })
    for await (const line of linesOf(chunks, maxLineBytes)) {
      reader.lineCame()
      const index = this.lineCount
      if (index === options.maxStreamedMessages) {
        throw new ApiError('too-many-messages', `A request may have at most ${index} lines.`, { index })
      }
      if (this.#group.length === 0) this.#groupSinceMs = options.now()
      this.#charge.add(line.length)
      reader.hold(Math.max(0, messageCostBytes - line.length))
      if ((index + 1) % linesPerTurn === 0) await writes.pass(linesPerTurn * messageCostBytes)
      this.#group.push(messageOfLine(line, index))
      this.#groupBytes += line.length
      if (this.#group.length >= maxGroupMessages || this.#groupBytes >= maxGroupBytes) await flush()
    }
  }

  /** Whether the group reaches its maximum age before the next chunk arrives. */
  async #isDueBefore(chunk: Promise<unknown>): Promise<boolean> {
    if (this.#group.length === 0) return false
    const { promise: isDue, resolve } = Promise.withResolvers<boolean>()
    const leftMs = this.#groupSinceMs + maxGroupAgeMs - this.#context.options.now()
    const timer = setTimeout(resolve, Math.max(0, leftMs), true)
    void chunk.then(() => resolve(false))
    return isDue.finally(() => clearTimeout(timer))
  }

  async #submitGroup(): Promise<void> {
    const group = this.#group
    if (group.length === 0) return
    this.#group = []
    this.#groupBytes = 0
    const submission = await this.#submit(group)
    if (submission.kind === 'refused') throw errorOfRefusal(submission, this.ids.length)
    for (const index of submission.duplicates ?? []) this.duplicates.push(this.ids.length + index)
    for (const id of submission.ids) this.ids.push(id)
  }

  /** Submits a group. If earlier lines were already accepted, waits for pool capacity or quota instead of failing.
   *  Requests that wait for the pool retry one at a time, because a failed attempt costs as much as a successful one. */
  async #submit(group: readonly Message[]): Promise<Submission> {
    const { waits, roomLine, options } = this.#context
    const submission = await this.#offerWithinQuota(group)
    if (!isFull(submission) || !this.#mayWait(0)) return submission
    const sinceMs = options.now()
    const wait = { response: this.#response, timeoutMs: this.#waitLeftMs }
    const waited = await waits.run(wait, (signal) =>
      roomLine.inTurn(signal, () => this.#offerUntilRoom(group, signal)),
    )
    this.#waitLeftMs -= options.now() - sinceMs
    return waited ?? submission
  }

  #mayWait(waitMs: number): boolean {
    // Waiting lines hold memory that other requests may need.
    const isMemoryFree = !this.#context.budget.isHalfUsed
    return this.ids.length > 0 && this.#waitLeftMs > waitMs && !this.#response.destroyed && isMemoryFree
  }

  async #offerWithinQuota(group: readonly Message[]): Promise<Submission> {
    for (;;) {
      const submission = await this.#offer(group)
      if (submission.kind !== 'refused' || submission.code !== 'over-quota') return submission
      const waitMs = 1_000 * (submission.retryAfterSeconds ?? 1)
      if (!this.#mayWait(waitMs)) return submission
      const wait = { response: this.#response, timeoutMs: this.#waitLeftMs }
      this.#waitLeftMs -= waitMs
      const hasWaited = await this.#context.waits.run(wait, (signal) =>
        sleep(waitMs, true, { signal }).catch(() => false),
      )
      if (hasWaited !== true) return submission
    }
  }

  async #offerUntilRoom(group: readonly Message[], signal: AbortSignal): Promise<Submission> {
    for (;;) {
      const submission = await this.#offer(group)
      if (!isFull(submission) || signal.aborted) return submission
      await sleep(retryMs, undefined, { signal }).catch(() => undefined)
      if (signal.aborted) return submission
    }
  }

  #offer(group: readonly Message[]): Promise<Submission> {
    const { ports, writes } = this.#context
    return writes.submit(costOfMessages(group), this.#client.address, () =>
      ports.submitMessages(group, this.#client),
    )
  }
}

function isFull(submission: Submission): boolean {
  return submission.kind === 'refused' && submission.code === 'pool-full'
}

function messageOfLine(line: Buffer, index: number): Message {
  const value = parseLine(line, index)
  if (isMessageInput(value)) return messageOfInput(value, index)
  const sentence = sentenceOfValidation(isMessageInput.errors ?? [], value)
  throw new ApiError('invalid-body', `Line ${index + 1} is invalid: ${sentence}.`, { index })
}

function parseLine(line: Buffer, index: number): unknown {
  const { excess } = weighJson(line, maxLineParts)
  if (excess !== undefined)
    throw new ApiError('invalid-body', `Line ${index + 1} is invalid: ${excess}.`, { index })
  try {
    return parseJson(index === 0 ? firstLine(line) : line, `Line ${index + 1}`)
  } catch (error) {
    if (error instanceof ApiError) throw new ApiError(error.code, error.message, { index })
    throw error
  }
}
