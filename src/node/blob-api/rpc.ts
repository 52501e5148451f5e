// JSON-RPC 2.0: parses requests, dispatches them and serializes the responses.
import { ReadRefused } from '../api/budget/read-budget.ts'
import { jsonPieces } from '../api/pieces.ts'
import { CallBudget, type Reads } from './call-budget.ts'
import { blockReads, type Call, type CallHandler } from './calls.ts'
import {
  inTheFuture,
  isFinal,
  nodeFailed,
  overSizeLimit,
  rpcCodes,
  RpcError,
  tooManyRequests,
  wrongParams,
} from './errors.ts'
import { LargeRequest } from './large-request.ts'

const parameterNames: Readonly<Record<string, readonly string[]>> = {
  'blob.Submit': ['blobs', 'options'],
  'blob.Get': ['height', 'namespace', 'commitment'],
  'blob.GetAll': ['height', 'namespaces'],
  'blob.GetProof': ['height', 'namespace', 'commitment'],
  'blob.Included': ['height', 'namespace', 'proof', 'commitment'],
  'blob.Subscribe': ['namespace', 'fromHeight'],
  'blob.SubscribeFromStartHeight': ['namespace', 'startHeight'],
  'header.GetByHeight': ['height'],
  'header.GetByHash': ['hash'],
  'header.GetRangeByHeight': ['from', 'to'],
  'header.WaitForHeight': ['height'],
}

/** Called for internal errors. */
export type OnFailure = (error: unknown, method: string) => void

/** An id as raw JSON text. It is echoed verbatim, because some clients use ids above 2^53. */
export type RequestId = string

export interface RpcRequest {
  /** Undefined: a notification, which gets no response. */
  readonly id: RequestId | undefined
  readonly method: string
  readonly params: readonly unknown[]
}

const maxBatchedRequests = 100
/** Id in the response to a request that could not be read. */
export const noId = 'null'

/** Parses a request or batch. @throws RpcError if it is not JSON. */
export function parseRequests(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString(), withAllDigits)
  } catch {
    throw new RpcError('the request is not JSON', rpcCodes.parse)
  }
}

/** The response to a request that is too large to be parsed. */
export function overSizeText(bytes: Uint8Array, reason: string): string {
  return errorText(new LargeRequest().add(bytes).id ?? noId, new RpcError(`${overSizeLimit}: ${reason}`))
}

/** A number as the client wrote it. */
class WrittenNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** JSON reviver that preserves the precision of ids and large integers. */
function withAllDigits(key: string, value: unknown, { source = '' }: { source?: string } = {}): unknown {
  if (typeof value !== 'number') return value
  if (key === 'id') return new WrittenNumber(source)
  return !Number.isSafeInteger(value) && /^-?\d{1,40}$/.test(source) ? BigInt(source) : value
}

/** @throws RpcError */
export function requestOf(value: unknown): RpcRequest {
  const { id, method, params } = fieldsOf(value)
  const text = idText(id)
  if (typeof method !== 'string' || (text === undefined && id !== undefined))
    throw new RpcError('not a JSON-RPC request', rpcCodes.request)
  return { id: text, method, params: positionalParams(method, params) }
}

/** Returns undefined if the value is not a valid id. */
export function idText(id: unknown): RequestId | undefined {
  if (id instanceof WrittenNumber) return id.text
  if (typeof id === 'bigint') return String(id)
  return typeof id === 'string' || typeof id === 'number' || id === null ? JSON.stringify(id) : undefined
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {}
}

/** What the calls of a request or batch share. */
type Context = Omit<Call, 'method' | 'params' | 'reading'> & { readonly reads: Reads }

/** Responds to a request or batch, in parts to be sent in a row; undefined if no response is required. Never rejects. */
export async function respondToAll(
  methods: CallHandler,
  value: unknown,
  context: Context,
  onFailure: OnFailure,
): Promise<readonly (string | Buffer)[] | undefined> {
  if (!Array.isArray(value)) {
    const response = await respond(methods, value, context, onFailure)
    return response === undefined ? undefined : [response]
  }
  if (!isBatch(value))
    return [
      errorText(
        noId,
        new RpcError(`a batch must contain 1 to ${maxBatchedRequests} requests`, rpcCodes.request),
      ),
    ]
  const responses = await Promise.all(value.map((each) => respond(methods, each, context, onFailure)))
  const due = responses.filter((response) => response !== undefined)
  return due.length === 0 ? undefined : [...due.flatMap((each, at) => [at === 0 ? '[' : ',', each]), ']']
}

/** The error response to a request, or to each request in a batch; undefined if no response is required. */
export function refusalText(value: unknown, error: unknown): string | undefined {
  return isBatch(value)
    ? listText(value.map((each) => refusalOfOne(each, error)))
    : refusalOfOne(value, error)
}

function refusalOfOne(request: unknown, error: unknown): string | undefined {
  const { id, method } = fieldsOf(request)
  const isNotification = id === undefined && typeof method === 'string'
  return errorText(
    isNotification ? undefined : (idText(id) ?? noId),
    isBlockRead(method) ? asRetryable(error) : error,
  )
}

function isBlockRead(method: unknown): boolean {
  return method === 'header.GetByHeight' || blockReads.includes(method as string)
}

/** A rollup retries a height only after "from the future", and ev-node skips it for good after any other error. */
function asRetryable(error: unknown): unknown {
  const { message } = rpcErrorOf(error)
  return isFinal(error) || message.startsWith(inTheFuture)
    ? error
    : new RpcError(`${inTheFuture} (${message})`)
}

export function isBatch(value: unknown): value is unknown[] {
  return Array.isArray(value) && value.length >= 1 && value.length <= maxBatchedRequests
}

function listText(responses: readonly (string | undefined)[]): string | undefined {
  const due = responses.filter((response) => response !== undefined)
  return due.length === 0 ? undefined : `[${due.join()}]`
}

async function respond(
  methods: CallHandler,
  value: unknown,
  { reads, ...context }: Context,
  onFailure: OnFailure,
): Promise<string | Buffer | undefined> {
  const reading = new CallBudget(reads)
  let request: RpcRequest | undefined
  try {
    request = requestOf(value)
    const result = await methods.answer({ ...request, ...context, reading })
    return request.id === undefined
      ? undefined
      : (await reading.finish(resultPieces(request.id, result))).bytes
  } catch (error) {
    if (isFailure(error)) onFailure(error, request?.method ?? '')
    return refusalOfOne(value, error)
  } finally {
    reading.end()
  }
}

/** Whether an error is the node's own, rather than an answer to the client. */
export function isFailure(error: unknown): boolean {
  return !(error instanceof RpcError || error instanceof ReadRefused)
}

function* resultPieces(id: RequestId, result: unknown): Generator<string, void> {
  yield `{"jsonrpc":"2.0","id":${id},"result":`
  yield* jsonPieces(result)
  yield '}'
}

export function resultText(id: RequestId | undefined, result: unknown): string | undefined {
  return id && [...resultPieces(id, result)].join('')
}

export function errorText(id: RequestId, error: unknown): string
export function errorText(id: RequestId | undefined, error: unknown): string | undefined
export function errorText(id: RequestId | undefined, error: unknown): string | undefined {
  const { code, message } = rpcErrorOf(error)
  return id && `{"jsonrpc":"2.0","id":${id},"error":${JSON.stringify({ code, message })}}`
}

function rpcErrorOf(error: unknown): RpcError {
  if (error instanceof RpcError) return error
  return new RpcError(error instanceof ReadRefused ? tooManyRequests : nodeFailed)
}

/** Converts named parameters to positional ones. @throws RpcError for an unknown name. */
function positionalParams(method: string, params: unknown): readonly unknown[] {
  if (params === undefined || params === null) return []
  if (Array.isArray(params)) return params
  if (typeof params !== 'object') throw wrongParams('params: expected a list or an object')
  // Other methods either take no parameters or get a "method not found" error.
  const known = Object.hasOwn(parameterNames, method) ? parameterNames[method] : undefined
  if (known === undefined) return []
  const other = Object.keys(params).find((name) => !known.includes(name))
  if (other !== undefined)
    throw wrongParams(`params: ${method} has no parameter "${other}"; expected ${known.join(', ')}`)
  return known.map((name) => (params as Record<string, unknown>)[name])
}
